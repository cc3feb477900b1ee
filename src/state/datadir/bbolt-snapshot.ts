/** Opens the whole store as a snapshot for a follower or a backup (PE-04, MA-07). */
import { isHiddenAlarmRow } from "#alarm";
import {
  type AppliedPoint,
  type Backend,
  type ReadView,
  scanAll,
  type SnapshotContent,
  snapshotOfView,
} from "#backend";
import { type Timers, yieldToLoop } from "#io";
import type { SnapshotSource } from "#peer-api";

export interface BboltSnapshotOptions {
  readonly backend: Backend;
  readonly timers: Timers;
}

/**
 * Opens a snapshot, in bbolt format, of everything applied so far. The caller must close it; until
 * then the store retains the data that it refers to.
 *
 * Runs off the main thread if the backend supports that, and otherwise yields to the event loop
 * between batches. Opening or reading it rejects on a corrupt row (CorruptRecord, DamagedTable).
 */
export async function openBboltSnapshot(
  options: BboltSnapshotOptions,
  content: SnapshotContent = "exact",
): Promise<{ snapshot: SnapshotSource; applied: AppliedPoint; revision: number }> {
  const { backend, timers } = options;
  await backend.commit();
  if (backend.openBboltSnapshot !== undefined) {
    const snapshot = await backend.openBboltSnapshot(content);
    return { snapshot, applied: snapshot.applied, revision: snapshot.revision };
  }
  const snapshot = await snapshotOfView(backend.openReadView(), () => yieldToLoop(timers), content);
  return { snapshot, applied: snapshot.applied, revision: snapshot.revision };
}

/** Like `openBboltSnapshot`, but hides lease checkpoints and member-scoped alarms from etcd. */
export async function openSnapshotForEtcd(
  options: BboltSnapshotOptions,
): ReturnType<typeof openBboltSnapshot> {
  const { backend, timers } = options;
  const hasHiddenAlarm = (): boolean => [...scanAll(backend, "alarm")].some(isHiddenAlarmRow);
  if (!hasHiddenAlarm()) {
    const opened = await openBboltSnapshot(options, "hidden checkpoints");
    if (!hasHiddenAlarm()) return opened;
    opened.snapshot.close();
  }
  await backend.commit();
  const view = withoutHiddenAlarms(backend.openReadView());
  const snapshot = await snapshotOfView(view, () => yieldToLoop(timers), "hidden checkpoints");
  return { snapshot, applied: snapshot.applied, revision: snapshot.revision };
}

function withoutHiddenAlarms(view: ReadView): ReadView {
  return {
    applied: view.applied,
    get: (table, key) => view.get(table, key),
    scan: (table, lo, hi, limit, bytesMax) => {
      if (table !== "alarm") return view.scan(table, lo, hi, limit, bytesMax);
      const rows = view.scan(table, lo, hi, Number.POSITIVE_INFINITY);
      return rows.filter((row) => !isHiddenAlarmRow(row)).slice(0, limit);
    },
    close: () => view.close(),
  };
}
