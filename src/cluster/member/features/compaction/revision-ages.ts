/**
 * Knows which revisions are older than the retention period. The store has no timestamps, so the
 * member samples its revision. Only the time in which it ran is counted: neither a restart nor a
 * changed clock can make a revision look older than it is.
 */
import type { Backend } from "#backend";
import type { SpaceEvidence } from "./mode.ts";

/** The row in table `local` that carries the samples over a restart, as "AGE_MS:REVISION ...". */
const KEY = Buffer.from("revision-ages");
const SAMPLES_PER_PERIOD = 32;

type Rows = Pick<Backend, "get" | "put">;

interface Sample {
  readonly atMs: number;
  readonly revision: number;
}

/**
 * Whether the store was compacted for space when it reached `revision`. The row stays when the mode
 * is turned off, so an older sample proves nothing.
 */
export function spaceEvidenceIn(rows: Rows, revision: number): SpaceEvidence {
  const saved = rows.get("local", KEY)?.toString();
  if (saved === undefined) return "none";
  return saved.endsWith(`:${revision}`) ? "current" : "outdated";
}

export class RevisionAges {
  readonly #periodMs: number;
  /** Oldest first. Only the first may be older than the period. */
  readonly #samples: Sample[];

  constructor(periodMs: number, rows: Rows, nowMs: number) {
    this.#periodMs = periodMs;
    const saved = rows.get("local", KEY)?.toString() ?? "";
    this.#samples = Array.from(saved.matchAll(/(\d+):(\d+)/g), ([, ageMs, revision]) => ({
      atMs: nowMs - Number(ageMs),
      revision: Number(revision),
    }));
  }

  /** Takes a sample if one is due, and then saves all. */
  note(revision: number, rows: Rows, nowMs: number): void {
    const last = this.#samples.at(-1);
    const isRecent = last !== undefined && nowMs - last.atMs < this.#periodMs / SAMPLES_PER_PERIOD;
    if (isRecent || last?.revision === revision) return;
    this.#samples.push({ atMs: nowMs, revision });
    this.#samples.splice(0, Math.max(0, this.#lastExpired(nowMs)));
    this.save(rows, nowMs);
  }

  /** The newest revision that is known to be older than the period, or 0. */
  expiredRevision(nowMs: number): number {
    return this.#samples[this.#lastExpired(nowMs)]?.revision ?? 0;
  }

  /** Takes a last sample, and saves all. */
  close(revision: number, rows: Rows, nowMs: number): void {
    if (this.#samples.at(-1)?.revision !== revision) this.#samples.push({ atMs: nowMs, revision });
    this.save(rows, nowMs);
  }

  save(rows: Rows, nowMs: number): void {
    const texts = this.#samples.map(
      ({ atMs, revision }) => `${Math.floor(nowMs - atMs)}:${revision}`,
    );
    rows.put("local", KEY, Buffer.from(texts.join(" ")));
  }

  #lastExpired(nowMs: number): number {
    return this.#samples.findLastIndex(({ atMs }) => nowMs - atMs >= this.#periodMs);
  }
}
