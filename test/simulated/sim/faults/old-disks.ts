/**
 * Disk rollback: while a member is down, its whole disk is replaced by an older copy, as when a
 * virtual machine is reverted to a snapshot.
 *
 * The rollback must be detectable, either from the witness file on a separate volume or by the
 * peers. Both are saved once a second, so the copy must be older than that. Without a witness, no
 * peer may be down or cut off, or have been just before.
 */
import { readWatermarks } from "#datadir";
import type { ClusterNode, NodeImage } from "../../cluster/node.ts";
import { anyNode, type FaultRun } from "./run.ts";

/** Minimum age of the copy when it is restored. */
const AGE_MIN_MS = 3_000;
const DOWN_MAX_MS = 1_000;
/** How long other faults are held back, so that the member can be checked against its peers. */
const COMPARED_MS = 1_000;

export function putBack(run: FaultRun): void {
  const { hosts, prng, lengthMs, later } = run;
  const node = anyNode(run);
  if (node.member === undefined || !hosts.isWhole(node)) return;
  const image = node.image();
  const { raftIndex } = node.member.status();
  const { id } = node;
  const downMs = prng.below(DOWN_MAX_MS);
  later(AGE_MIN_MS + lengthMs, () => {
    if (node.member?.id !== id || !hosts.isWhole(node)) return;
    // A single member has no peer to replace it, and would wait for an operator.
    if (run.cluster.nodes.length === 1) return;
    if (!hosts.isAheadForLong(node, raftIndex)) return;
    if (node.witnessDirectory === undefined && !run.isCalm()) return;
    if (!hosts.mayDamage(node)) return;
    void replaceDisk(run, node, image, raftIndex, downMs);
  });
}

async function replaceDisk(
  run: FaultRun,
  node: ClusterNode,
  image: NodeImage,
  raftIndex: number,
  downMs: number,
): Promise<void> {
  const { hosts, later } = run;
  if (node.witnessDirectory === undefined) run.hold(downMs + COMPARED_MS);
  node.crash();
  const isKnown = node.witnessDirectory === undefined || (await witnessed(node)) > raftIndex;
  if (isKnown && !node.isRunning) {
    node.putBack(image);
    run.cluster.note(`${node.host} has the disk that it had at index ${raftIndex}`);
  }
  later(downMs, () => hosts.restart([node]));
}

/** The stable index recorded in the witness file, or 0. */
async function witnessed({ disk, host, witnessDirectory }: ClusterNode): Promise<number> {
  const path = `${witnessDirectory}/${host}.witness`;
  const watermarks = (await disk.exists(path)) ? await readWatermarks(disk, path) : undefined;
  return watermarks?.[0]?.stable ?? 0;
}
