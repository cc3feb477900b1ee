/**
 * Measures how old a replica's data may be. It asks for a linearizable read twice a second. When
 * one is answered, every write that was acknowledged before it began is applied here. So the lag
 * needs no other member's clock, and covers a cut link, a slow disk and a lost quorum alike.
 */
import { errorText } from "#base";
import { type DataDirectory, writeCurrentAt } from "#datadir";
import type { Clock, Disk, Logger } from "#io";
import type { ReadBarrier } from "../../core/replication/read-barrier.ts";
import type { CurrentState } from "../../core/store/state-ref.ts";

const PROBE_PERIOD_MS = 500;
const SAVE_PERIOD_MS = 5_000;

export interface LagOptions {
  readonly barrier: Pick<ReadBarrier, "readIndex">;
  readonly state: CurrentState<"backend" | "pacer">;
  readonly lifecycle: { readonly isPublished: boolean };
  readonly disk: Disk;
  readonly paths: DataDirectory;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class Lag {
  readonly #options: LagOptions;
  readonly #openedMs: number;
  /** The monotonic time at which the replica was last up to date; undefined if it never was. */
  #currentAtMs: number | undefined;
  #savedMs: number | undefined;
  #probeAtMs = 0;
  #saveAtMs = 0;
  #isProbing = false;
  #saving: Promise<void> | undefined;

  /** `savedWallMs` is when the replica was last up to date, as saved before a restart. */
  constructor(options: LagOptions, savedWallMs: number | undefined) {
    this.#options = options;
    this.#openedMs = options.clock.monotonicMs();
    if (savedWallMs === undefined) return;
    const { clock } = options;
    this.#currentAtMs = clock.monotonicMs() - Math.max(0, clock.wallMs() - savedWallMs);
    this.#savedMs = this.#currentAtMs;
  }

  get ms(): number | undefined {
    const { lifecycle, clock } = this.#options;
    // The replica may serve before its first probe completes. Once it has applied its own
    // attributes entry, it has every write from before its start, so the start time is a safe
    // bound.
    const atMs = this.#currentAtMs ?? (lifecycle.isPublished ? this.#openedMs : undefined);
    return atMs === undefined ? undefined : clock.monotonicMs() - atMs;
  }

  tick(nowMs: number): void {
    if (nowMs >= this.#probeAtMs && !this.#isProbing) this.#probe(nowMs);
    if (nowMs >= this.#saveAtMs && this.#saving === undefined) this.#save(nowMs);
  }

  #probe(nowMs: number): void {
    this.#isProbing = true;
    this.#probeAtMs = nowMs + PROBE_PERIOD_MS;
    const settled = (): void => void (this.#isProbing = false);
    const done = (): void => {
      settled();
      this.#currentAtMs = nowMs;
    };
    this.#options.barrier.readIndex({ done, refused: settled });
  }

  #save(nowMs: number): void {
    const { paths, clock, logger } = this.#options;
    if (this.#currentAtMs === this.#savedMs) return;
    this.#savedMs = this.#currentAtMs;
    this.#saveAtMs = nowMs + SAVE_PERIOD_MS;
    this.#saving = this.#write(clock.wallMs() - (this.ms ?? 0))
      .catch((error: unknown) =>
        logger.warn("cannot record when this replica last heard the leader", {
          path: paths.replica,
          error: errorText(error),
        }),
      )
      .finally(() => (this.#saving = undefined));
  }

  /**
   * Saves when the replica was last up to date. The store is committed first, so that after a crash
   * the saved time does not claim writes that the store has lost.
   */
  async #write(wallMs: number): Promise<void> {
    const { state, disk, paths } = this.#options;
    const { backend, pacer } = state.current;
    const { index } = backend.applied;
    await pacer.flush();
    if (backend.durable.index >= index) await writeCurrentAt(disk, paths, wallMs);
  }

  async close(): Promise<void> {
    await this.#saving;
    this.#save(this.#options.clock.monotonicMs());
    await this.#saving;
  }
}
