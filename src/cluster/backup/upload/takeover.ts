/**
 * Decides whether this member uploads backups, when members share a location and only one of them
 * needs to upload. Does no I/O.
 *
 * Members do not negotiate. Each compares the location with its own log: it stands by while the
 * backups keep up, and uploads when they do not. So it does not matter why an uploader stopped, a
 * change of leader changes nothing, and a member whose location nobody else writes to always
 * uploads. Two uploaders are harmless, since they write the same log to separate directories. One
 * of them stands by again when it sees the other's files.
 */
import type { BackupSettings } from "../types.ts";

/** Bounds of the time that an upload may take before the next member takes over. */
const GRACE_MS_MIN = 2_000;
const GRACE_MS_MAX = 30_000;
/** A member lists the backup location at least this often, to keep its metrics current. */
const LIST_MS_MAX = 60_000;

/** The end of one directory's backups. */
export interface DirectoryEnd {
  /** The last log index that a file covers. */
  readonly index: number;
  /** The name of that file. */
  readonly name: string;
}

/** What a listing of the location showed of this cluster's backups. */
export interface LocationView {
  /** Where each member's backups end, by member ID. Includes former members. */
  readonly ends: ReadonlyMap<bigint, DirectoryEnd>;
  /** The snapshot with the highest index, and the time since it was started. */
  readonly snapshot: { readonly name: string; readonly ageMs: number } | undefined;
}

export interface TakeoverFacts {
  /** The current time on the monotonic clock. */
  readonly nowMs: number;
  readonly appliedIndex: number;
  /** The IDs of the current members. */
  readonly members: readonly bigint[];
  readonly isSnapshotting: boolean;
  /** Whether the member's log still contains the applied entry at `index`. */
  readonly hasEntry: (index: number) => boolean;
}

export class Takeover {
  readonly #id: bigint;
  readonly #settings: Pick<BackupSettings, "periodMs" | "logPeriodMs">;
  readonly #graceMs: number;
  /** When each recent applied index was first seen, oldest first. */
  readonly #applied: { readonly index: number; readonly atMs: number }[] = [];
  #view: LocationView | undefined;
  #listedMs = 0;
  /** When the newest snapshot was first seen, and about how long it took to write. */
  #snapshot = { seenMs: 0, tookMs: 0 };
  #isUploading = false;

  constructor(id: bigint, settings: Pick<BackupSettings, "periodMs" | "logPeriodMs">) {
    this.#id = id;
    this.#settings = settings;
    this.#graceMs = Math.min(Math.max(settings.logPeriodMs / 2, GRACE_MS_MIN), GRACE_MS_MAX);
  }

  get isUploading(): boolean {
    return this.#isUploading;
  }

  /** Call it about once a second. Returns whether to list the location and call `decide`. */
  tick(situation: TakeoverFacts): boolean {
    const { nowMs, appliedIndex, members } = situation;
    const applied = this.#applied;
    if (appliedIndex !== applied.at(-1)?.index) applied.push({ index: appliedIndex, atMs: nowMs });
    const oldestMs = nowMs - this.#timeoutMs(members.length);
    while ((applied[1]?.atMs ?? Infinity) <= oldestMs) applied.shift();
    if (this.#view === undefined) return true;
    const sinceMs = nowMs - this.#listedMs;
    if (sinceMs >= LIST_MS_MAX) return true;
    if (this.#isUploading) return members.length > 1 && sinceMs >= 2 * this.#timeoutMs(0);
    return this.#isOverdue(this.#view, situation);
  }

  /** Whether `decide` would start to upload, so that the caller can check with a full listing. */
  wouldTakeOver(view: LocationView, situation: TakeoverFacts): boolean {
    return !this.#isUploading && this.#isOverdue(view, situation);
  }

  /** Updates `isUploading` from a new listing. */
  decide(view: LocationView, situation: TakeoverFacts): void {
    const before = this.#view;
    if (before === undefined) this.#isUploading = this.#wasLastUploader(view, situation);
    else if (this.#isUploading) this.#isUploading = !this.#isRelieved(before, view, situation);
    else this.#isUploading = this.#isOverdue(view, situation);
    if (before === undefined || view.snapshot?.name !== before.snapshot?.name) {
      const ageMs = before === undefined ? 0 : (view.snapshot?.ageMs ?? 0);
      // Clamp the age, because it is derived from another member's clock.
      const tookMs = Math.min(Math.max(ageMs, 0), 4 * this.#settings.periodMs);
      this.#snapshot = { seenMs: situation.nowMs, tookMs };
    }
    this.#view = view;
    this.#listedMs = situation.nowMs;
  }

  /**
   * Whether this member should upload right after it starts. It does if no other current member has
   * newer backups, and if it can continue the backups without a gap.
   */
  #wasLastUploader(view: LocationView, situation: TakeoverFacts): boolean {
    const own = view.ends.get(this.#id)?.index ?? 0;
    const isLast = situation.members.every((id) => (view.ends.get(id)?.index ?? 0) <= own);
    return isLast && !this.#wouldLeaveGap(view, situation);
  }

  /**
   * Whether this member's log begins after another member's backups end, as when it has just
   * joined.
   */
  #wouldLeaveGap(
    { ends }: LocationView,
    { appliedIndex, members, hasEntry }: TakeoverFacts,
  ): boolean {
    const end = Math.max(0, ...[...ends.values()].map(({ index }) => index));
    const isOthers = end > (ends.get(this.#id)?.index ?? 0) && members.length > 1;
    return isOthers && end < appliedIndex && !hasEntry(end);
  }

  #isOverdue(view: LocationView, situation: TakeoverFacts): boolean {
    const { nowMs, members } = situation;
    const [uploader, end] = [...view.ends].sort(([, a], [, b]) => b.index - a.index)[0] ?? [];
    // Members take over in the order of their IDs, so that usually only one does.
    const rank = this.#wouldLeaveGap(view, situation)
      ? members.length
      : members.filter((id) => id !== uploader && id < this.#id).length;
    if ((end?.index ?? 0) < this.#appliedAt(nowMs - this.#timeoutMs(rank))) return true;
    if (view.snapshot?.name !== this.#view?.snapshot?.name) return false;
    const { seenMs, tookMs } = this.#snapshot;
    return nowMs - seenMs >= (this.#settings.periodMs * (3 + rank)) / 2 + tookMs + LIST_MS_MAX;
  }

  /**
   * Whether this member can stop uploading, because another member also uploads, keeps up, and
   * takes precedence.
   */
  #isRelieved(before: LocationView, { ends }: LocationView, situation: TakeoverFacts): boolean {
    const { nowMs, appliedIndex, isSnapshotting } = situation;
    // Finish a running snapshot first, because the other member may be unable to take one.
    if (isSnapshotting) return false;
    const dueIndex = this.#appliedAt(nowMs - this.#timeoutMs(0));
    const isLate = (ends.get(this.#id)?.index ?? 0) < dueIndex;
    return [...ends].some(
      ([id, { index, name }]) =>
        id !== this.#id &&
        name !== before.ends.get(id)?.name &&
        index >= dueIndex &&
        (id < this.#id || isLate || index > appliedIndex),
    );
  }

  /**
   * How long an applied entry may lack a backup before a member takes over uploading. `rank` is
   * that member's position in the takeover order.
   */
  #timeoutMs(rank: number): number {
    return this.#settings.logPeriodMs + (1 + rank) * this.#graceMs;
  }

  #appliedAt(timeMs: number): number {
    return this.#applied.findLast(({ atMs }) => atMs <= timeMs)?.index ?? 0;
  }
}
