/** The last step of a start: builds the member from its store, and its old WAL or a new one. */
import { assert } from "#base";
import {
  DataDirectoryError,
  formatId,
  type KnownPeers,
  markForced,
  readCurrentAt,
  writePeers,
} from "#datadir";
import type { Permit } from "#lineage";
import type { PeerMember } from "#peer-api";
import type { StartMode } from "#recovery";
import { type ConfState, emptyConfState, type MemberAttributes } from "#wire";
import type { RecoveredMember } from "../core/inputs.ts";
import type { LocalStore } from "../core/store/local-store.ts";
import { assembleMember, type RaftMember } from "../raft-member.ts";
import { beginBootEpoch } from "./boot-epoch.ts";
import { createLog } from "./create-log.ts";
import { forceNewCluster } from "./force-new-cluster.ts";
import { type Gathered, readLog } from "./gather.ts";
import { linkStoreAtStart } from "./store-link.ts";

/** A member that is built and ready to start. It now owns the open store. */
export interface Assembled {
  readonly kind: "assembled";
  readonly start: (attributes: MemberAttributes) => RaftMember;
}

export async function resume(facts: Gathered, force: Permit | undefined): Promise<Assembled> {
  const { recovery, known } = facts;
  const boot = await beginBootEpoch(facts, undefined);
  const isListed = recovery.local.machine.members().some(({ id }) => id === known?.id);
  const knownPeers = recovery.loss === undefined && isListed ? [] : (known?.members ?? []);
  return assemble(facts, force, { boot, knownPeers });
}

/** Creates the WAL of a member that bootstraps a cluster or joins one. */
export async function create(
  facts: Gathered,
  force: Permit | undefined,
  startMode: StartMode,
): Promise<Assembled> {
  const { recovery } = facts;
  const { disk, paths } = recovery;
  assert(!facts.hasWal && facts.appliedIndex === 0, "a new member must have no data");
  const join = startMode.kind === "join" ? startMode : undefined;
  let known: KnownPeers | undefined;
  if (join !== undefined) {
    if (recovery.forceNewCluster) {
      throw new DataDirectoryError(
        `--force-new-cluster needs data, and ${paths.root} is empty; use it on a member that ` +
          "has data",
      );
    }
    // Write peers.json before the WAL, so that a member with a WAL can always find its peers.
    const { clusterId, id, members, origin } = join;
    known = { clusterId, id, members, origin };
    await writePeers(disk, paths, known);
  }
  const boot = await beginBootEpoch(facts, join);
  const created = await createLog(recovery, startMode);
  known ??= { ...created, origin: "empty" };
  // Clone detection needs peers.json, so a bootstrapping member must also write it before it runs.
  if (join === undefined) await writePeers(disk, paths, known);
  const log = await readLog(recovery);
  return assemble({ ...facts, known, log }, force, { boot, knownPeers: join?.members ?? [] });
}

async function assemble(
  { recovery, known, own: incarnation, log: found }: Gathered,
  permit: Permit | undefined,
  { boot, knownPeers }: Pick<RecoveredMember, "boot" | "knownPeers">,
): Promise<Assembled> {
  const { disk, logger, settings, paths, local, loss, inbox, eventLog } = recovery;
  assert(found !== undefined, "a member must have a WAL");
  assert(recovery.forceNewCluster === (permit !== undefined), "a forced start must have a permit");
  const applied = (loss?.base ?? local.backend.applied).index;
  const isLogEmpty = found.entries.length === 0;
  const isAbandoned = boot.stored.lost !== undefined && isLogEmpty;
  const confState = loss?.base?.confState ?? confStateOf(local, isAbandoned ? knownPeers : []);
  const { nodeId: id, clusterId } = found.metadata;
  const origin = found.entries[0]?.index === 1 ? "empty" : known?.origin;
  const members = local.machine.members();
  // A store with members but no peers.json was restored, recovered or imported: create the file.
  if (known === undefined && members.length > 0 && !recovery.forceNewCluster) {
    await writePeers(disk, paths, { clusterId, id, members, incarnation, origin });
  }
  const wal = await found.resume(recovery.walOptions);
  const log = permit
    ? await forceNewCluster({ permit, found, local, confState, wal, logger })
    : found;
  if (recovery.forceNewCluster) await markForced(disk, paths);
  if (local.backend.applied.index === 0) await linkStoreAtStart(recovery, local.backend);
  const { serverVersion, clock, timers, entropy, digests, maintenancePacer } = recovery;
  const { core, start } = assembleMember(
    { id, clusterId, serverVersion, settings, disk, clock, timers, entropy, digests, logger },
    {
      paths,
      local,
      maintenancePacer,
      storeLoss: loss?.base === undefined ? undefined : loss.cause,
      wal,
      log: { ...log, confState, applied },
      snapshotIndex: found.snapshot?.index ?? 0,
      inbox,
      eventLog,
      boot,
      knownPeers,
      incarnation,
      origin,
      currentAtMs: await readCurrentAt(disk, paths),
    },
    recovery,
  );
  logger.info("recovered", {
    "local-member-id": formatId(id),
    "cluster-id": formatId(clusterId),
    "store-index": applied,
    "commit-index": log.hardState.commit,
    "log-index": core.storage.lastIndex(),
  });
  return { kind: "assembled", start };
}

/**
 * The initial Raft configuration; empty if the WAL will replay the membership from the start. A
 * member that lost its store and WAL uses `others`, the peers that it asks to replace it.
 */
function confStateOf({ machine, backend }: LocalStore, others: readonly PeerMember[]): ConfState {
  const stored = machine.confState();
  if (stored !== undefined) return stored;
  // Stores from before clustering was supported have no ConfState: derive it from the members.
  const members = backend.applied.index === 0 ? others : machine.members();
  const ids = (isLearner: boolean) =>
    members.filter((member) => member.isLearner === isLearner).map(({ id }) => id);
  return { ...emptyConfState(), voters: ids(false), learners: ids(true) };
}
