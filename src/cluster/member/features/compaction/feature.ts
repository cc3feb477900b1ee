/**
 * Proposes automatic compactions. It only chooses the revision; the store's compaction worker
 * deletes the old revisions.
 */
import { errors } from "#errors";
import { NONE } from "#raft";
import type { Core } from "../../core/core.ts";
import type { Feature } from "../../core/feature.ts";
import { AutoCompactor } from "./auto-compactor.ts";
import { RevisionAges } from "./revision-ages.ts";
import { diskLimitOf, SpaceCompactor, type SpaceFacts } from "./space-compactor.ts";

/**
 * Beside etcd, history gets only this share of the quota. etcd's quota counts its file, in which
 * some values take twice the space that they take here.
 */
const BESIDE_ETCD_SHARE = 0.5;

export function openCompaction(core: Core): Feature<undefined> {
  const { retention } = core.settings;
  return {
    service: undefined,
    stored: undefined,
    storeReplaced: undefined,
    findings: undefined,
    metrics: undefined,
    ...(retention.mode === "space" ? bySpace(core, retention.periodMs) : bySchedule(core)),
  };
}

type Hooks = Pick<Feature, "tick" | "close">;

/** Only the leader proposes, to avoid duplicates (CP-08). */
function bySchedule(core: Core): Hooks {
  const { state, raft } = core;
  const compactor = new AutoCompactor({
    ...core,
    retention: core.settings.retention,
    currentRevision: () => state.current.store.currentRevision,
    compactRevision: () => state.current.store.compactRevision,
    compact: (revision) => {
      if (raft.isLeader) void compact(core, "proposeAsLeader", revision);
    },
  });
  return { tick: undefined, close: () => compactor.close() };
}

function bySpace(core: Core, periodMs: number): Hooks {
  const { state, clock, proposer } = core;
  const ages = new RevisionAges(periodMs, state.current.backend, clock.monotonicMs());
  const compactor = new SpaceCompactor({
    ...core,
    facts: () => spaceFacts(core, ages.expiredRevision(clock.monotonicMs())),
    compact: (revision) => compact(core, "propose", revision),
  });
  proposer.mayFreeSpace = () => compactor.mayFreeSpace;
  return {
    tick: (nowMs) => {
      ages.note(state.current.store.currentRevision, state.current.backend, nowMs);
      compactor.tick(nowMs);
      proposer.recheckSpace();
    },
    close: () => {
      compactor.close();
      ages.save(state.current.backend, clock.monotonicMs());
    },
  };
}

function spaceFacts(core: Core, expiredRevision: number): SpaceFacts {
  const { id, raft, cluster, negotiation, settings } = core;
  const { store, backend, quota, alarmSet, compactionWorker, stateBytes } = core.state.current;
  const { total, inUse, fixed = 0 } = backend.sizeBytes();
  const quotaBytes = (quota.limitBytes || Infinity) * (negotiation.hasEtcd ? BESIDE_ETCD_SHARE : 1);
  const { storeDiskSpace } = core.repair.files;
  // A member that is cut off, or has just started, cannot tell whether the others need it.
  const isDispensable = raft.leader === NONE || core.repair.files.isDispensable;
  // History is limited by the pages that it takes, so that the file stays near the quota. The
  // compactor adds up records, so sizes are scaled to theirs.
  const pageBytes = inUse - fixed + backend.overlayBytes;
  const ratio = store.recordSizes.total / pageBytes;
  const scale = ratio > 0 && ratio < Infinity ? ratio : 1;
  const voterRole = raft.isLeader ? "leader" : "follower";
  return {
    store,
    role: cluster.voters.includes(id) ? voterRole : "learner",
    used: { store: scale * pageBytes, index: stateBytes },
    limits: {
      store: scale * Math.min(quotaBytes, diskLimitOf(total, storeDiskSpace, isDispensable)),
      index: settings.memory?.state ?? Infinity,
    },
    expiredRevision: Math.min(expiredRevision, store.currentRevision),
    isFreeingSpace: compactionWorker.isFreeingSpace,
    isCapped: alarmSet.isCapped,
  };
}

/** Resolves to whether the store is compacted to `revision`, by whichever request. */
function compact(
  { proposer, logger }: Core,
  method: "propose" | "proposeAsLeader",
  revision: number,
): Promise<boolean> {
  logger.info("starting auto compaction", { revision });
  return new Promise((resolve) =>
    proposer[method](
      { kind: "compaction", compaction: { revision, physical: false } },
      {
        done: () => resolve(true),
        refused: (error) => {
          if (error === errors.Compacted) return resolve(true);
          logger.warn("auto compaction failed", { revision, error: error.message });
          resolve(false);
        },
      },
    ),
  );
}
