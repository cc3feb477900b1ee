/** Maintenance operations that are run on a cluster under load. */
import { anyNode, type FaultRun } from "./run.ts";

/** The most revisions that a compaction leaves. */
const KEPT_MAX = 200;

export const operations = {
  moveLeader: (run: FaultRun) => {
    const leader = run.cluster.leader();
    const node = anyNode(run);
    if (leader === undefined || node.member === undefined) return;
    const ignore = (): void => undefined;
    leader.running.cluster.moveLeader(node.id, { done: ignore, refused: ignore });
  },

  compact: (run: FaultRun) => {
    const { cluster, prng, done } = run;
    const node = anyNode(run);
    if (node.member === undefined) return;
    const revision = node.member.currentRevision - prng.below(KEPT_MAX);
    if (revision < 1) return;
    const compaction = { revision, physical: prng.chance(0.3) };
    run.mayCompact(revision);
    const asked = cluster.propose(node, { kind: "compaction", compaction });
    asked.then(
      () => (done.compactions += 1),
      () => undefined,
    );
  },

  defragment: (run: FaultRun) => {
    const { cluster, done } = run;
    const node = anyNode(run);
    node.member?.maintenance.defragment().then(
      () => {
        done.defragmentations += 1;
        cluster.note(`${node.host} defragmented`);
      },
      () => undefined,
    );
  },
} as const;
