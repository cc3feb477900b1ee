/** Opens the whole store as a snapshot for a follower or a backup (PE-04, MA-07). */
import { isHiddenAlarmRow } from "#alarm";
import { type AppliedPoint, type Backend, imageOfView, type ReadView } from "#backend";
import type { SnapshotImage, Timers } from "#io";

export interface ImageOptions {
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
export async function openImage(
  options: ImageOptions,
): Promise<{ image: SnapshotImage; applied: AppliedPoint }> {
  const { backend, timers } = options;
  await backend.commit();
  if (backend.openImage !== undefined) {
    const image = await backend.openImage();
    return { image, applied: image.applied };
  }
  const turn = () => new Promise<void>((resolve) => timers.soon(resolve));
  const image = await imageOfView(backend.openReadView(), turn);
  return { image, applied: image.applied };
}

/** As `openImage`, for an etcd member: without the alarms that concern one member only. */
export async function openImageForEtcd(options: ImageOptions): ReturnType<typeof openImage> {
  const { backend, timers } = options;
  const hasHiddenAlarm = (): boolean =>
    backend
      .scan("alarm", Buffer.alloc(0), undefined, Number.POSITIVE_INFINITY)
      .some(isHiddenAlarmRow);
  if (!hasHiddenAlarm()) {
    const opened = await openImage(options);
    if (!hasHiddenAlarm()) return opened;
    opened.image.close();
  }
  await backend.commit();
  const turn = () => new Promise<void>((resolve) => timers.soon(resolve));
  const image = await imageOfView(withoutHiddenAlarms(backend.openReadView()), turn);
  return { image, applied: image.applied };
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
