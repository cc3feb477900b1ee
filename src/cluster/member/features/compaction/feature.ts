/**
 * Proposes automatic compactions. It only chooses the revision; the store's compaction worker
 * deletes the old revisions.
 */
import type { Backend } from "#backend";
import { errors } from "#errors";
import { NONE } from "#raft";
import type { Retention } from "../../core/common/settings.ts";
import type { Core } from "../../core/core.ts";
import type { Feature } from "../../core/feature.ts";
import { AutoCompactor } from "./auto-compactor.ts";
import { hasRunWithoutRecord, noteRecordFollowed } from "./last-start.ts";
import {
  type CompactionMode,
  inheritedMode,
  isInDoubt,
  likelyModes,
  modeText,
  recordedMode,
  retentionIn,
} from "./mode.ts";
import { RevisionAges, spaceEvidenceIn } from "./revision-ages.ts";
import { diskLimitOf, SpaceCompactor, type SpaceFacts } from "./space-compactor.ts";

/**
 * Beside etcd, history gets only this share of the quota. etcd's quota counts its file, in which
 * some values take twice the space that they take here.
 */
const BESIDE_ETCD_SHARE = 0.5;

export interface Compaction {
  /** The mode in effect. */
  readonly mode: CompactionMode;
  /** Whether `mode` replaces a recorded mode that may be stale. */
  readonly distrustsRecord: boolean;
  /** The modes that the member may have run with before this start. */
  readonly candidates: readonly Retention[];
  /** Whether the member compacted for space at any time before this start. */
  readonly hasCompactedForSpace: boolean;
  /** Makes this the mode of a member under an agent, until the fleet has recorded one. */
  inherit(retention: Retention): void;
}

export function openCompaction(core: Core): Feature<Compaction> {
  const { state, settings, owner, logger } = core;
  const isFleet = owner.place?.isFleet === true;
  let inherited: Retention | undefined;
  const evidence = spaceEvidenceIn(state.current.backend, state.current.store.currentRevision);
  const rowNow = (): string | undefined => state.current.machine.stored.fleet.text;
  let row = rowNow();
  const boot = core.recovered.boot.stored;
  const atStart = isFleet ? recordedMode(row) : undefined;
  /** The recorded mode, if it deletes history and may be stale. */
  let doubted =
    atStart && hasRunWithoutRecord(state.current.backend, boot) ? retentionIn(atStart) : undefined;
  const candidates = [...likelyModes(settings.compactionRequest), ...(doubted ? [doubted] : [])];
  let noted: Backend | undefined;
  const modeNow = (): CompactionMode => {
    if (!isFleet) return settings.retention;
    const recorded = recordedMode(row);
    const own = inheritedMode(settings.compactionRequest, evidence, inherited);
    if (doubted === undefined || !isInDoubt(doubted, recorded, own)) {
      doubted = undefined;
      return recorded ?? own;
    }
    return own.mode === "off" && settings.compactionRequest === undefined
      ? { mode: "unknown" }
      : own;
  };
  let mode = modeNow();
  let compactor = compactorFor(core, mode);
  let isClosed = false;
  const review = (): void => {
    row = rowNow();
    const next = modeNow();
    if (isClosed || modeText(next) === modeText(mode)) return;
    logger.info("automatic compaction has changed", { from: modeText(mode), to: modeText(next) });
    compactor.close();
    mode = next;
    compactor = compactorFor(core, mode);
  };
  return {
    service: {
      get mode() {
        return mode;
      },
      get distrustsRecord() {
        return doubted !== undefined;
      },
      candidates,
      hasCompactedForSpace: evidence !== "none",
      inherit: (retention) => {
        inherited = retention;
        review();
      },
    },
    stored: undefined,
    storeReplaced: undefined,
    findings: undefined,
    metrics: undefined,
    tick: (nowMs) => {
      if (row !== rowNow()) review();
      if (isFleet && doubted === undefined && noted !== state.current.backend) {
        noted = state.current.backend;
        noteRecordFollowed(noted, boot);
      }
      compactor.tick?.(nowMs);
    },
    close: () => {
      isClosed = true;
      compactor.close();
    },
  };
}

interface Compactor {
  readonly tick: Feature["tick"];
  close(): void;
}

function compactorFor(core: Core, mode: CompactionMode): Compactor {
  core.proposer.mayFreeSpace = undefined;
  return mode.mode === "space" ? bySpace(core, mode.periodMs) : bySchedule(core, retentionIn(mode));
}

/** Only the leader proposes, to avoid duplicates (CP-08). */
function bySchedule(core: Core, retention: Retention): Compactor {
  const { state, raft } = core;
  const compactor = new AutoCompactor({
    ...core,
    retention,
    currentRevision: () => state.current.store.currentRevision,
    compactRevision: () => state.current.store.compactRevision,
    compact: (revision) => {
      if (raft.isLeader) void compact(core, "proposeAsLeader", revision);
    },
  });
  return { tick: undefined, close: () => compactor.close() };
}

function bySpace(core: Core, periodMs: number): Compactor {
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
      ages.close(state.current.store.currentRevision, state.current.backend, clock.monotonicMs());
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
