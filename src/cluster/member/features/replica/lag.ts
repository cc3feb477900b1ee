/**
 * Measures how stale a replica's data may be, by making a linearizable read twice a second. When a
 * read completes, the replica has every write acknowledged before the read began, so the lag is the
 * time since then. This needs no other member's clock, and works equally for a broken link, a slow
 * disk and a lost quorum.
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
    // Until the first probe completes, measure the lag from startup. This is safe once the replica
    // has applied the entry that publishes its attributes, because it then has every write from
    // before startup.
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
   * Writes to disk the time at which the replica was last up to date. The store is committed first.
   * Otherwise a crash could lose writes from before that time, and the replica would report too
   * small a lag.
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
