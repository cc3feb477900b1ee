/** A client that opens one watch after another, starting near the newest revision. */
import type { ClientSide } from "./client-side.ts";
import type { WatchHandle } from "./endpoint.ts";
import type { WatchRecord, WatchRequest } from "./history.ts";

const LIFETIME_MS_MAX = 6_000;
/** A range that covers all keys that the clients write. */
const EVERYTHING = { key: "a", rangeEnd: "z" };

export class Spectator {
  readonly #side: ClientSide;
  readonly #name: string;
  #watch: WatchRecord | undefined;
  #handle: WatchHandle | undefined;
  #next = 1;

  constructor(side: ClientSide, name: string) {
    this.#side = side;
    this.#name = name;
  }

  async run(): Promise<void> {
    const side = this.#side;
    while (!side.isOver) {
      if (this.#watch === undefined) this.#open();
      const steps = 1 + side.prng.below(5);
      for (let left = steps; left > 0 && !side.isOver; left -= 1) {
        await side.rest(LIFETIME_MS_MAX / steps);
        if (side.prng.chance(0.5)) this.#handle?.requestProgress();
      }
      if (!side.isOver) this.#close();
    }
    // The last watch stays open to the end, and must receive every event.
    if (this.#watch === undefined) this.#open();
  }

  /** Whether the open watch has been told that it is at `revision`. If not, it asks again. */
  hasReached(revision: number): boolean {
    const watch = this.#watch;
    if (watch === undefined || watch.request.startRevision > revision) return true;
    if (watch.responses.some((one) => one.isProgress && one.revision >= revision)) return true;
    this.#handle?.requestProgress();
    return false;
  }

  /** Call this once all events have had time to arrive. */
  end(): void {
    if (this.#watch !== undefined)
      this.#watch.isOpenAtEnd = this.#watch.createdRevision !== undefined;
    this.#close();
  }

  #open(): void {
    const side = this.#side;
    const endpoint = side.pick(this.#name);
    if (endpoint === undefined) return;
    const request = this.#choose();
    const watch = side.recorder.watch(this.#name, endpoint.name, request);
    this.#watch = watch;
    const isMine = (): boolean => this.#watch === watch;
    this.#handle = endpoint.watch(request, {
      created: (revision) => {
        watch.createdRevision ??= revision;
      },
      response: (response) => {
        if (!isMine()) return;
        side.recorder.responded(watch, response);
        const last = response.events.at(-1);
        if (last !== undefined) this.#next = Math.max(this.#next, last.pair.modRevision + 1);
        if (response.isCanceled) this.#forget();
      },
      ended: () => {
        if (isMine()) this.#forget();
      },
    });
  }

  #choose(): WatchRequest {
    const { prng, known, profile } = this.#side;
    const { watchOffsetMin, watchOffsetMax } = profile;
    const dice = prng.below(10);
    let startRevision = 0;
    // Resume after the last event, start near the latest revision, or start from now.
    if (dice < 4) startRevision = this.#next;
    else if (dice < 8) {
      const offset = watchOffsetMin + prng.below(watchOffsetMax - watchOffsetMin + 1);
      startRevision = Math.max(1, known + offset);
    }
    const range = prng.chance(0.7)
      ? EVERYTHING
      : { key: `k/${prng.below(profile.keys)}`, rangeEnd: "" };
    return {
      ...range,
      startRevision,
      wantsPrevious: prng.chance(0.5),
      wantsProgress: prng.chance(0.6),
      filter: prng.chance(0.8) ? "none" : prng.pick(["noPut", "noDelete"] as const),
    };
  }

  #forget(): void {
    this.#watch = undefined;
    this.#handle = undefined;
  }

  #close(): void {
    const handle = this.#handle;
    this.#forget();
    handle?.close();
  }
}
