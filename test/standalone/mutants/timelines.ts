/** Mutants in the comparison of timelines and its gate, at least one for each invariant. */
import type { Mutant } from "./mutant.ts";

const GATE = "src/state/lineage/gate.ts";
const SIDES = "src/cluster/recovery/sides.ts";
const VERDICT = "src/cluster/recovery/verdict.ts";

export const TIMELINES: readonly Mutant[] = [
  {
    name: "history-given-up-uncovered",
    story:
      "Holdfast 0.5: a majority moved its data aside for a recovered voter that lacked its writes.",
    patches: [
      {
        file: GATE,
        search: 'if (found === "holds" || found === "discarded")',
        replace: "if (successor?.spans.length !== 0)",
      },
    ],
    trial: { kind: "histories", scope: "replicas" },
  },
  {
    name: "history-begun-beside-newer-backups",
    story: "Holdfast 0.5: `disaster` called a host's data the newest while its backups held more.",
    patches: [
      {
        file: "src/cluster/recovery/disaster-check.ts",
        search: "newerBackups(self, saved)",
        replace: "newerBackups(self, [])",
      },
    ],
    trial: { kind: "histories", scope: "backups" },
  },
  {
    name: "history-consent-covers-later-writes",
    story: "A discard record also covers what the other side wrote after the operator was asked.",
    patches: [
      {
        file: "src/state/lineage/compare.ts",
        search: "reaches(holder.waived, mark)",
        replace: "reaches(holder.waived, { ...mark, index: 0 })",
      },
    ],
    trial: { kind: "histories", scope: "single" },
  },
  {
    name: "history-forked-peers-replicate",
    story:
      "Holdfast 0.5: two logs with different entries at one term and index were taken for one.",
    patches: [
      {
        file: "src/cluster/integrity/fork-filter.ts",
        search: "this.#forked.add(from)",
        replace: "this.#forked.delete(from)",
      },
    ],
    trial: { kind: "histories", scope: "stale" },
  },
  {
    name: "history-address-overrides-gate",
    story:
      "Holdfast 0.5: a copy gave up its own writes, because its twin was at the listed address.",
    patches: [
      {
        file: VERDICT,
        search: 'leaveFor(leader ?? twin, self, "copy")',
        replace: 'leaveFor(self, self, "copy")',
      },
    ],
    trial: { kind: "histories", scope: "single" },
  },
  {
    name: "history-silence-overrides-gate",
    story: "A report that omits the lineage is taken for one of a release that has none.",
    patches: [{ file: VERDICT, search: "successor.omitsLineage === true", replace: "false" }],
    trial: { kind: "histories", scope: "stale" },
  },
  {
    name: "history-replaced-cluster-serves",
    story: "Holdfast 0.5: the old majority served again while the recovered cluster had no leader.",
    patches: [
      { file: VERDICT, search: ": leaderlessSuccessor(self, others)", replace: ": undefined" },
    ],
    trial: { kind: "histories", scope: "successor" },
  },
  {
    name: "history-fork-unreported",
    story: "`health` passes while a stopped host holds the only copy of a write.",
    patches: [
      {
        file: "src/cluster/recovery/forks.ts",
        search: "member.hasLostData === true) return true;",
        replace: "member.hasLostData === true) return false;",
      },
    ],
    trial: { kind: "histories", scope: "replicas" },
  },
  {
    name: "history-waived-data-pruned",
    story: "Data that an operator gave up is deleted like the leftovers of a repair.",
    patches: [
      { file: GATE, search: 'successor], found === "discarded")', replace: "successor], false)" },
    ],
    trial: { kind: "test", file: "src/state/lineage/gate.test.ts", name: "permitToDiscard" },
  },
  {
    name: "history-orphaned-wal-unread",
    story: "Holdfast 0.6: a fleet moved a WAL without its data aside, and did not read it.",
    patches: [
      {
        file: VERDICT,
        search: 'self.lineage, successor.lineage, "refuse"',
        replace: 'undefined, successor.lineage, "allow"',
      },
    ],
    trial: { kind: "histories", scope: "volumes" },
  },
  {
    name: "history-split-has-two-writers",
    story: "Holdfast 0.6: a restored host served beside the cluster that listed it.",
    patches: [{ file: VERDICT, search: "fenceOf(self, others) ?? RUN", replace: "RUN" }],
    trial: { kind: "histories", scope: "restores" },
  },
  {
    name: "history-returning-volume-ends-member",
    story: "Holdfast 0.6: a member exited for good after one boot without its volume.",
    patches: [
      {
        file: "src/cluster/recovery/start/added-again.ts",
        search: "hasServed(row) && !report.isHoldfast",
        replace: "hasServed(row)",
      },
    ],
    trial: { kind: "histories", scope: "volumes-no-agents" },
  },
  {
    name: "split-newcomer-stops-serving-side",
    story: "Holdfast 0.7: old hosts that booted again fenced the cluster that clients were using.",
    patches: [{ file: SIDES, search: "serviceOf(a) - serviceOf(b)", replace: "0" }],
    trial: { kind: "histories", scope: "wrong-restore-no-agents" },
  },
  {
    name: "split-offline-recovery-stops-serving-side",
    story: "Holdfast 0.7: the recovery of a stopped member stopped the majority, unseen.",
    patches: [
      {
        file: "src/cluster/recovery/succession.ts",
        search: "own.every((host) => isChosen(other, host))",
        replace: "true",
      },
    ],
    trial: { kind: "histories", scope: "wrong-recovery-no-agents" },
  },
  {
    name: "split-choice-ignored",
    story: "The side that serves goes on after an operator has chosen the other.",
    patches: [
      {
        file: "src/cluster/recovery/hosts.ts",
        search: "if (!wasPreferred(host, other)) return false;",
        replace: "if (!isSameCluster(host.cluster, other.cluster)) return false;",
      },
    ],
    trial: { kind: "histories", scope: "wrong-recovery-some-agents" },
  },
  {
    name: "split-most-voters-win",
    story: "Holdfast 0.7: of two equal sides, the one with more of the old voters served.",
    patches: [
      {
        file: SIDES,
        search: "claimOf(a.head, b.head, bothServe) - claimOf(b.head, a.head, bothServe)",
        replace: "a.hosts.length - b.hosts.length",
      },
    ],
    trial: { kind: "histories", scope: "wrong-restore-no-agents" },
  },
  {
    name: "split-fence-outlives-reason",
    story: "Holdfast 0.7: hosts stayed replaced after the recovery had been undone.",
    patches: [{ file: VERDICT, search: "isUndone(self, others) ||", replace: "" }],
    trial: { kind: "histories", scope: "undone-recovery-no-agents" },
  },
  {
    name: "split-depends-on-leader",
    story: "Holdfast 0.7: a side noticed the other only if it knew the host that led it.",
    patches: [
      {
        file: "src/cluster/recovery/split.ts",
        search: "hasLeader(host) && !ours",
        replace: "isLeader(host) && !ours",
      },
    ],
    trial: { kind: "histories", scope: "forgotten-hosts-no-agents" },
  },
  {
    name: "split-nobody-is-incumbent",
    story: "The supervisor never counts its member as serving, so a restart moves the clients.",
    patches: [
      {
        file: "src/cluster/recovery/fence.ts",
        search: "untilMs - sinceMs >= this.#startMs",
        replace: "false",
      },
    ],
    trial: { kind: "test", file: "test/simulated/fleet/sim.test.ts", name: "operator's mistakes" },
  },
  {
    name: "split-silence-ends-wait",
    story: "Holdfast 0.8: a stray host stopped waiting when another host rebooted, and took over.",
    patches: [
      {
        file: "src/cluster/recovery/waits.ts",
        search: "rest.length < quorumSize(wait.voterUrls.length)",
        replace: "!others.some((host) => leads(host) && isAt(host, rest))",
      },
    ],
    trial: { kind: "histories", scope: "wrong-restore-no-agents" },
  },
  {
    name: "split-wait-is-not-stored",
    story: "A stray host that restarts while its cluster is down serves its old data.",
    patches: [
      {
        file: "src/cluster/supervisor/supervisor.ts",
        search: "waitFile.waitOf(member.id)",
        replace: "undefined",
      },
    ],
    trial: { kind: "test", file: "test/simulated/fleet/sim.test.ts", name: "stray host" },
  },
  {
    name: "split-restore-outranks-majority",
    story:
      "Holdfast 0.8: one write to a host that was restored behind a partition stopped the majority.",
    patches: [{ file: SIDES, search: "bothServe && !wasAsked", replace: "false" }],
    trial: { kind: "test", file: "test/simulated/fleet/sim.test.ts", name: "stray host" },
  },
  {
    name: "split-restored-agent-ignores-callers",
    story: "A restored agent whose --join did not resolve served beside its old cluster.",
    patches: [
      { file: "src/cluster/fleet/agent.ts", search: "await this.#meetCallers();", replace: "" },
    ],
    trial: { kind: "test", file: "test/simulated/fleet/sim.test.ts", name: "operator's mistakes" },
  },
  {
    name: "split-plain-member-beside-agents",
    story: "Holdfast 0.7: agents and members without one did not fence each other.",
    patches: [
      {
        file: "src/cluster/fleet/agent.ts",
        search: "hosts: () => [...this.hosts(), ...this.#plainHosts()]",
        replace: "hosts: () => this.hosts()",
      },
    ],
    trial: { kind: "test", file: "test/simulated/fleet/sim.test.ts", name: "operator's mistakes" },
  },
];
