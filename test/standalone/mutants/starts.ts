/** Mutants in the rules for a member that starts without its data, or on a copy of it. */
import type { Mutant } from "./mutant.ts";

const SIMULATED = "test/simulated/cluster/safe-start.test.ts";
const PROCESSES = "test/process/e2e/copies.test.ts";
const RECOVERY = "src/cluster/member/core/repair/rollback-recovery.ts";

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
];
