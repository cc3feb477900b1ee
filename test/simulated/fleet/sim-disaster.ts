/**
 * Recoveries and restores on a simulated host. The replay and the new fleet record
 * are the shipped ones. The rest follows src/programs/disaster/recover.ts, which needs LMDB.
 */
import { CLUSTER_INCARNATION, confStateOf, writeMembership } from "#apply";
import { type Backend, CLUSTER_ORIGIN, META_DIGEST } from "#backend";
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
import { recordAfterDisaster, survivorZones } from "#fleet";
import { systemDigests } from "#host";
import { permitByConsent, withDecision, writeLineage } from "#lineage";
import { CHECKPOINT_KEY } from "#mvcc";
import type { DisasterPlan } from "#recovery";
import { createWal, readWal } from "#wal";
import { encodeStateDigest, RECORDS } from "#wire";
import { REVISION_BUMP } from "../../../src/programs/disaster/recover.ts";
import { type ClusterNode, DATA, type NodeImage } from "../cluster/node.ts";
import type { SimulatedHost } from "./sim-host.ts";

/** Raft's invariants can be checked across two clusters that share neither an index nor a term. */
const LOG_GAP = 1_000_000;

/**
 * `holdfast disaster` on a running host. Resolves when the recovered member serves. In a restore,
 * the host's own log stands for the newest backup.
 */
export async function recover(
  { agent, control, node }: SimulatedHost,
  plan: DisasterPlan,
  mayFork: boolean,
): Promise<void> {
  const zones = agent ? survivorZones(agent.hosts()) : [];
  await control.withMemberStopped(() => recoverStopped(node, plan, zones, mayFork ? 1 : LOG_GAP));
  await node.running.published;
}

/** With no plan, this is `holdfast disaster recover --yes`. */
export async function recoverStopped(
  node: ClusterNode,
  plan: Partial<DisasterPlan> = {},
  zones: readonly string[] = [],
  gap = 1,
): Promise<void> {
  const old = await readPeers(node.disk, pathsOf(DATA));
  assert(old !== undefined, "a survivor knows its cluster");
  const incarnation = node.prng.bytes(8).toString("hex");
  await rebuild(node, [node], incarnation, plan, (backend, replay, term) => {
    const peerUrls = replay.members().flatMap((row) => row.peerUrls.slice(0, 1));
    const row = backend.get("cluster", RECORDS.fleet.key)?.toString();
    const backup = plan.kind === "restore" ? { row } : undefined;
    const record = recordAfterDisaster(
      row,
      {
        id: formatId(old.clusterId),
        incarnation: backend.get("cluster", CLUSTER_INCARNATION)?.toString(),
      },
      { ...plan, incarnation, backup, at: "", memberId: formatId(old.id), peerUrls, zones },
    );
    backend.put("cluster", RECORDS.fleet.key, Buffer.from(record));
    backend.put("cluster", CLUSTER_INCARNATION, Buffer.from(incarnation));
    return { index: backend.applied.index + gap, term: term + gap };
  });
}

/**
 * `holdfast utl snapshot restore` on stopped hosts. An image of a member stands for the file, and
 * `shown` for the newer backups.
 */
export async function restore(
  nodes: readonly ClusterNode[],
  snapshot: NodeImage,
  shown: DisasterPlan["shown"] = [],
): Promise<void> {
  const token = nodes[0].prng.bytes(8).toString("hex");
  for (const node of nodes) {
    node.putBack(snapshot);
    for (const name of await node.disk.list(DATA))
      if (name !== "member") await node.disk.remove(`${DATA}/${name}`);
    await rebuild(node, nodes, token, { shown }, (backend) => {
      for (const key of [RECORDS.fleet.key, CLUSTER_INCARNATION, CLUSTER_ORIGIN])
        backend.delete("cluster", key);
      return { index: nodes.length, term: 1 };
    });
  }
}

/** Makes `node` a member of a new cluster of `nodes`. `begin` returns where its log begins. */
async function rebuild(
  node: ClusterNode,
  nodes: readonly ClusterNode[],
  token: string,
  { shown = [], revisionSeen = 0 }: Partial<DisasterPlan>,
  begin: (backend: Backend, replay: Replay, term: number) => { index: number; term: number },
): Promise<void> {
  const { disk } = node;
  const backend = await node.openStore();
  const replay = await Replay.open(backend, () => Promise.resolve());
  const reader = await readWal(disk, pathsOf(DATA).wal, backend.applied);
  for await (const batch of reader.batches()) await replay.apply(batch);

  const point = begin(backend, replay, reader.hardState.term);
  const members = nodes.map(({ peerUrls, clientUrls, host: name }) => {
    const id = deriveMemberId(peerUrls, token, systemDigests);
    return { id, peerUrls, clientUrls, name, isLearner: false };
  });
  const { id } = members[nodes.indexOf(node)];
  for (const table of ["members", "members_removed", "alarm"] as const) {
    const rows = backend.scan(table, Buffer.alloc(0), undefined, Number.POSITIVE_INFINITY);
    for (const { key } of rows) backend.delete(table, key);
  }
  writeMembership(backend, members);
  backend.delete("local", CHECKPOINT_KEY);
  bumpRevision(backend, Math.max(replay.revision, revisionSeen) + REVISION_BUMP);
  backend.setApplied(point);
  const { waived } = permitByConsent(replay.lineage, shown);
  writeLineage(
    backend,
    withDecision(replay.lineage, { seed: token, index: point.index, waived }),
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
    hardState: { term: point.term, vote: nodes.length === 1 ? id : 0n, commit: point.index },
    snapshot: { ...point, confState: confStateOf({ members }) },
  };
  const ids = members.map((row) => row.id);
  const metadata = { nodeId: id, clusterId: deriveClusterId(ids, systemDigests) };
  const options = { clock: node.process, bootstrap, segmentBytes: 64 * 1024 };
  await (await createWal(disk, paths.wal, metadata, options)).close();
}
