/**
 * The recovery of `holdfast disaster` on a simulated host. The replay and the new fleet record
 * are the shipped ones. The rest follows src/programs/disaster/recover.ts, which needs LMDB.
 */
import { CLUSTER_INCARNATION, confStateOf, writeMembership } from "#apply";
import { META_DIGEST } from "#backend";
import { assert } from "#base";
import {
  bumpRevision,
  deriveClusterId,
  deriveMemberId,
  formatId,
  openDataDirectory,
  pathsOf,
  readPeers,
  Replay,
} from "#datadir";
import { type Agent, recordAfterDisaster, survivorZones } from "#fleet";
import { systemDigests } from "#host";
import { permitByConsent, withDecision, writeLineage } from "#lineage";
import { CHECKPOINT_KEY } from "#mvcc";
import type { DisasterPlan } from "#recovery";
import { createWal, readWal } from "#wal";
import { encodeStateDigest, RECORDS } from "#wire";
import { REVISION_BUMP } from "../../../src/programs/disaster/recover.ts";
import { type ClusterNode, DATA } from "../cluster/node.ts";

/** Raft's invariants can be checked across two clusters that share neither an index nor a term. */
const LOG_GAP = 1_000_000;

/** Resolves when the recovered member serves. */
export async function recover(
  agent: Agent,
  node: ClusterNode,
  plan: DisasterPlan,
  mayFork: boolean,
): Promise<void> {
  const zones = survivorZones(agent.hosts());
  await agent.withMemberStopped(() => rebuild(node, plan, zones, mayFork ? 1 : LOG_GAP));
  await node.running.published;
}

async function rebuild(
  node: ClusterNode,
  plan: DisasterPlan,
  zones: readonly string[],
  gap: number,
): Promise<void> {
  const { disk, peerUrls, clientUrls } = node;
  const old = await readPeers(disk, pathsOf(DATA));
  assert(old !== undefined, "a survivor knows its cluster");
  const backend = await node.openStore();
  const replay = await Replay.open(backend, () => Promise.resolve());
  const reader = await readWal(disk, pathsOf(DATA).wal, backend.applied);
  for await (const batch of reader.batches()) await replay.apply(batch);

  const incarnation = node.prng.bytes(8).toString("hex");
  const id = deriveMemberId(peerUrls, incarnation, systemDigests);
  const member = { id, peerUrls, clientUrls, name: node.host, isLearner: false };
  for (const table of ["members", "members_removed", "alarm"] as const) {
    const rows = backend.scan(table, Buffer.alloc(0), undefined, Number.POSITIVE_INFINITY);
    for (const { key } of rows) backend.delete(table, key);
  }
  writeMembership(backend, [member]);
  backend.delete("local", CHECKPOINT_KEY);
  const record = recordAfterDisaster(
    backend.get("cluster", RECORDS.fleet.key)?.toString(),
    {
      id: formatId(old.clusterId),
      incarnation: backend.get("cluster", CLUSTER_INCARNATION)?.toString(),
    },
    { ...plan, incarnation, at: "", memberId: formatId(old.id), zones },
  );
  backend.put("cluster", RECORDS.fleet.key, Buffer.from(record));
  backend.put("cluster", CLUSTER_INCARNATION, Buffer.from(incarnation));
  bumpRevision(backend, Math.max(replay.revision, plan.revisionSeen) + REVISION_BUMP);
  const point = { index: backend.applied.index + gap, term: reader.hardState.term + gap };
  backend.setApplied(point);
  const { waived } = permitByConsent(replay.lineage, plan.shown);
  writeLineage(
    backend,
    withDecision(replay.lineage, { seed: incarnation, index: point.index, waived }),
    point,
  );
  backend.put("meta", META_DIGEST, encodeStateDigest({ index: point.index, a: 1, b: 1 }));
  await backend.commit();

  for (const name of await disk.list(`${DATA}/member`)) {
    if (name !== "store") await disk.remove(`${DATA}/member/${name}`);
  }
  if (await disk.exists(pathsOf(DATA).rejoin)) await disk.remove(pathsOf(DATA).rejoin);
  const paths = await openDataDirectory(disk, DATA, undefined);
  const bootstrap = {
    entries: [],
    hardState: { term: point.term, vote: id, commit: point.index },
    snapshot: { ...point, confState: confStateOf({ members: [member] }) },
  };
  const metadata = { nodeId: id, clusterId: deriveClusterId([id], systemDigests) };
  const options = { clock: node.process, bootstrap, segmentBytes: 64 * 1024 };
  await (await createWal(disk, paths.wal, metadata, options)).close();
}
