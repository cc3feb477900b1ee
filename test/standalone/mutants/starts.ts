/** Mutants in the waits and refusals of a start: without data, on a copy, or as a new fleet. */
import type { Mutant } from "./mutant.ts";

const SIMULATED = "test/simulated/cluster/safe-start.test.ts";
const PROCESSES = "test/process/e2e/copies.test.ts";
const RECOVERY = "src/cluster/member/core/repair/rollback-recovery.ts";
const SERVER = "src/programs/server";

export const STARTS: readonly Mutant[] = [
  {
    name: "start-empty-majority-elects",
    story: "As in etcd, two hosts that boot without their volumes serve an empty cluster.",
    patches: [
      {
        file: "src/cluster/integrity/vote-guard.ts",
        search: "beganEmpty !== true ||",
        replace: "beganEmpty !== undefined ||",
      },
    ],
    trial: { kind: "test", file: SIMULATED, name: "without their volumes" },
  },
  {
    name: "start-empty-fleet-ignores-silent-host",
    story: "Holdfast 0.8: empty agents created a cluster while the host with the data was down.",
    patches: [
      {
        file: "src/cluster/fleet/host/bootstrap.ts",
        search: "(isRestore ? bootstrapExpect : 1)",
        replace: "(isRestore ? 1 : bootstrapExpect)",
      },
    ],
    trial: { kind: "test", file: "test/simulated/fleet/sim-bootstrap.test.ts", name: "volumes" },
  },
  {
    name: "start-old-copy-votes",
    story: "As in etcd, an old copy of a directory elects a leader that lacks acknowledged writes.",
    patches: [{ file: RECOVERY, search: '"strict" || this.#isCopyInDoubt', replace: '"strict"' }],
    trial: { kind: "test", file: SIMULATED, name: "informed peer is down" },
  },
  {
    name: "start-copy-never-accepted",
    story: "A directory that was once moved stops the cluster at every later power cut.",
    patches: [{ file: RECOVERY, search: "raft.lastTerm !== raft.term", replace: "raft.term > 0" }],
    trial: { kind: "test", file: SIMULATED, name: "all members move" },
  },
  {
    name: "start-copy-takes-members-place",
    story: "As in etcd, a copy of a disk at another address writes to the original's cluster.",
    patches: [
      {
        file: "src/cluster/recovery/start/clones.ts",
        search: 'if (!isAgent) return "refused";',
        replace: 'if (!isAgent) return "confirmed";',
      },
    ],
    trial: { kind: "test", file: "src/cluster/recovery/start/clones.test.ts" },
  },
  {
    name: "start-copy-extends-backups",
    story: "Holdfast 0.8: a restore returned the writes of a test copy without asking.",
    patches: [
      {
        file: "src/cluster/backup/timelines/own-directory.ts",
        search: "endOf(file) <= movedAtIndex",
        replace: "endOf(file) <= -movedAtIndex",
      },
    ],
    trial: { kind: "test", file: PROCESSES, name: "timeline of its own" },
  },
  {
    name: "start-fleet-serves-with-one-voter",
    story: "Holdfast 0.8: a new fleet took writes on its first host, which could be a clone.",
    patches: [
      {
        file: `${SERVER}/agent/first-voters.ts`,
        search: "voters >= wanted",
        replace: "voters >= 1",
      },
    ],
    trial: { kind: "test", file: `${SERVER}/agent/first-voters.test.ts` },
  },
  {
    name: "start-fleet-holds-clients-again",
    story: "A fleet with data stops serving when it is recovered to one voter.",
    patches: [
      {
        file: `${SERVER}/agent/first-voters.ts`,
        search: "member.currentRevision > 1 ||",
        replace: "member.currentRevision < 1 ||",
      },
    ],
    trial: { kind: "test", file: `${SERVER}/agent/first-voters.test.ts` },
  },
  {
    name: "start-fleet-hold-skips-http",
    story: "A new fleet holds its gRPC clients, but takes writes through the JSON gateway.",
    patches: [
      {
        file: `${SERVER}/features/client-hold.ts`,
        search: "? held(request) : handler(request)",
        replace: "? handler(request) : held(request)",
      },
    ],
    trial: { kind: "test", file: `${SERVER}/features/client-hold.test.ts` },
  },
  {
    name: "start-fleet-hold-skips-grpc",
    story: "A new fleet reports that it holds its clients, but opens its gRPC port.",
    patches: [
      {
        file: `${SERVER}/features/client-hold.ts`,
        search: "    if (reason !== undefined) return;\n",
        replace: "    if (reason !== undefined) return resolve();\n",
      },
    ],
    trial: { kind: "test", file: `${SERVER}/features/client-hold.test.ts` },
  },
  {
    name: "start-empty-fleet-without-its-backups",
    story: "Holdfast 0.8: agents whose backup volume was not mounted created an empty cluster.",
    patches: [
      {
        file: "src/cluster/fleet/host/bootstrap.ts",
        search: 'expecting !== undefined && lowest.backups !== "restorable"',
        replace: 'expecting !== undefined && lowest.backups === "restorable"',
      },
    ],
    trial: {
      kind: "test",
      file: "src/cluster/fleet/host/decide.test.ts",
      name: "holds no backups",
    },
  },
  {
    name: "start-agent-hides-missing-backups",
    story: "An agent does not tell the others that --initial-restore-from is empty.",
    patches: [
      {
        file: `${SERVER}/agent/backup-probe.ts`,
        search: 'restoreFrom !== "" && restoreFrom !== location',
        replace: 'restoreFrom !== "" && restoreFrom === location',
      },
    ],
    trial: {
      kind: "test",
      file: `${SERVER}/agent/backup-probe.test.ts`,
      name: "nothing to restore",
    },
  },
  {
    name: "start-empty-member-without-its-backups",
    story: "Holdfast 0.8: a member whose backup volume was not mounted created an empty cluster.",
    patches: [
      {
        file: `${SERVER}/startup/initial-restore.ts`,
        search: "if (from !== config.backup?.location) {",
        replace: 'if (from === "") {',
      },
    ],
    trial: { kind: "test", file: PROCESSES, name: "an empty location" },
  },
  {
    name: "start-empty-where-data-was",
    story:
      "As in etcd, a single member that has lost its store and its WAL serves an empty cluster.",
    patches: [
      {
        file: "src/cluster/member/startup/open-member.ts",
        search: 'if (mode.kind === "bootstrap") await refuseIfHadData(facts);',
        replace: "",
      },
    ],
    trial: { kind: "test", file: PROCESSES, name: "lost its store and its WAL" },
  },
  {
    name: "start-beside-deleting-sidecar",
    story: "Holdfast 0.8: Gardener's sidecar deleted the data that Holdfast had converted.",
    patches: [
      {
        file: `${SERVER}/conversion/backup-sidecar.ts`,
        search: "existsSync(pathsOf(dataDirectory).format)",
        replace: "existsSync(dataDirectory)",
      },
    ],
    trial: { kind: "test", file: `${SERVER}/conversion/backup-sidecar.test.ts` },
  },
  {
    name: "start-agent-derives-plain-peer-url",
    story:
      "Holdfast 0.8: anyone who reached a new fleet's peer port could join it and read every key.",
    patches: [
      {
        file: `${SERVER}/agent/agent-flags.ts`,
        search: 'schemeOf("peer-") === "http" && !isLoopback(address)',
        replace: 'schemeOf("peer-") === "https" && !isLoopback(address)',
      },
    ],
    trial: { kind: "test", file: `${SERVER}/agent/agent-flags.test.ts`, name: "without TLS" },
  },
  {
    name: "start-copy-confirmed-by-any-caller",
    story: "A copy at a new address starts as soon as any host calls it.",
    patches: [
      {
        file: `${SERVER}/startup/moved-member.ts`,
        search: "others.some((row) => isAt(row, callers(known.id)))",
        replace: "callers(known.id).length > 0",
      },
    ],
    trial: { kind: "test", file: `${SERVER}/startup/moved-member.test.ts` },
  },
  {
    name: "start-first-election-ignores-etcd-voter",
    story: "A new cluster with an etcd member waits forever, since etcd makes no handshake.",
    patches: [
      {
        file: "src/cluster/integrity/vote-guard.ts",
        search: " || this.#emptyEtcds.has(id)",
        replace: "",
      },
    ],
    trial: {
      kind: "test",
      file: "src/cluster/integrity/vote-guard.test.ts",
      name: "an etcd voter",
    },
  },
  {
    name: "start-sole-voter-misses-lost-sector",
    story:
      "Holdfast 0.8: a single member started without a write whose WAL sector was lost seconds later.",
    patches: [
      {
        file: "src/cluster/member/core/store/commit-pacer.ts",
        search: "options.interval.intervalMs === 0 ? options.isSoleVoter : () => false",
        replace: "() => false",
      },
    ],
    trial: {
      kind: "test",
      file: "src/cluster/member/core/store/commit-pacer.test.ts",
      name: "a sole voter",
    },
  },
];
