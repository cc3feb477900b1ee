/** Reports a member's disk space, memory use and disk latency. */
import { diskReserveOf } from "#integrity";
import type { CompactionFacts } from "#runbook";
import type { Core } from "../../core/core.ts";
import type { Feature } from "../../core/feature.ts";
import { type CapacityFacts, capacityFindings } from "./findings.ts";
import { PrefixSizes } from "./prefix-sizes.ts";
import { SlowSyncs } from "./slow-syncs.ts";

export interface MemberCapacity {
  /** The 99th percentile of recent WAL syncs; undefined if there were none. */
  readonly fsyncSeconds: number | undefined;
  readonly isDiskSlow: boolean;
  /** Whether a nearly full disk is the only cause of this member's NOSPACE alarm. */
  readonly isDiskOnlyCause: boolean;
  readonly history: Required<CompactionFacts>;
}

interface Memory {
  readonly usedBytes: number;
  readonly budgets: { readonly limit: number; readonly state: number };
}

export function openCapacity(
  core: Core,
  memory: Memory | undefined,
  compactsForSpace: () => boolean,
): Feature<MemberCapacity> {
  const { state, alarms, owner, recovered } = core;
  const disks = core.repair.files;
  const syncs = new SlowSyncs(recovered.wal.metrics.syncs);
  const service: MemberCapacity = {
    get fsyncSeconds() {
      return syncs.disk.p99Seconds;
    },
    get isDiskSlow() {
      return syncs.disk.isSlow;
    },
    get isDiskOnlyCause() {
      return disks.isDiskOnlyCause;
    },
    get history() {
      return historyOf(core, compactsForSpace());
    },
  };
  const prefixes = new PrefixSizes({ ...core, maintenancePacer: recovered.maintenancePacer });
  const facts = (isRoot: boolean): CapacityFacts => {
    const space = disks.storeDiskSpace;
    const size = state.current.backend.sizeBytes();
    return {
      name: owner.name,
      place: owner.place,
      history: service.history,
      hasNoSpace: alarms.hasNoSpace,
      refusesPuts: state.current.alarmSet.isCapped,
      isManual: alarms.isManual(core.id),
      prefixes: isRoot ? prefixes.largest : undefined,
      isDiskOnlyCause: disks.isDiskOnlyCause,
      isReplica: core.replicas.includesSelf,
      store: {
        total: size.total,
        inUse: state.current.quota.usedBytes,
        quotaBytes: state.current.quota.limitBytes,
      },
      snapshotBytes: core.snapshots.neededDiskBytes,
      isDiskLow: disks.isDiskLow,
      disk: space && { ...space, reserveBytes: diskReserveOf(space.totalBytes) },
      memory: memory && {
        limitBytes: memory.budgets.limit,
        usedBytes: memory.usedBytes,
        // Unlike the NOSPACE check, count all deleted keys that hold memory until the next
        // compaction.
        stateShare: state.current.stateBytesWith(1) / memory.budgets.state,
      },
      slowSyncSeconds: syncs.total.isSlow ? syncs.total.p99Seconds : undefined,
      waitsFor: syncs.waitsFor,
    };
  };
  return {
    service,
    stored: undefined,
    tick: (nowMs) => {
      syncs.tick(nowMs);
      prefixes.tick(alarms.hasNoSpace && !disks.isDiskOnlyCause);
    },
    storeReplaced: undefined,
    close: () => prefixes.close(),
    findings: { shownTo: "user", list: (isRoot) => capacityFindings(facts(isRoot)) },
    metrics: undefined,
  };
}

function historyOf({ state }: Core, compactsForSpace: boolean): Required<CompactionFacts> {
  const {
    currentRevision: revision,
    compactRevision,
    keyCount,
    historyCount,
  } = state.current.store;
  return {
    revision,
    isCompacted: compactRevision >= revision,
    historyPercent: Math.ceil((100 * historyCount) / (historyCount + keyCount || 1)),
    compactsForSpace,
  };
}
