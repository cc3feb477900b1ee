/**
 * Watches all keys on one member from the first revision. The watchers of all members together
 * give the history, and must agree with each other.
 */
import type { Endpoint } from "../../support/model/endpoint.ts";
import type { Recorder, WatchRecord } from "../../support/model/history.ts";

const EVERYTHING = {
  key: "a",
  rangeEnd: "z",
  wantsPrevious: false,
  wantsProgress: false,
  filter: "none",
} as const;
const RETRY_MS = 20;

export class HistoryWatcher {
  readonly #endpoint: Endpoint;
  readonly #recorder: Recorder;
  #current: WatchRecord | undefined;
  #next = 1;
  #isOver = false;
  #close: () => void = () => undefined;

  constructor(endpoint: Endpoint, recorder: Recorder) {
    this.#endpoint = endpoint;
    this.#recorder = recorder;
    this.#open();
  }

  #open(): void {
    if (this.#isOver) return;
    const request = { ...EVERYTHING, startRevision: this.#next };
    const watch = this.#recorder.watch("historyWatcher", this.#endpoint.name, request);
    this.#current = watch;
    const again = (): void => {
      if (this.#current !== watch) return;
      this.#current = undefined;
      setTimeout(() => this.#open(), RETRY_MS);
    };
    const handle = this.#endpoint.watch(request, {
      created: (revision) => {
        watch.createdRevision ??= revision;
      },
      response: (response) => {
        if (this.#current !== watch) return;
        this.#recorder.responded(watch, response);
        const last = response.events.at(-1);
        if (last !== undefined) this.#next = last.pair.modRevision + 1;
        if (!response.isCanceled) return;
        // The watches on other members cover the revisions that were compacted meanwhile.
        this.#next = Math.max(this.#next, response.compactRevision);
        again();
      },
      ended: again,
    });
    this.#close = () => handle.close();
  }

  /** All events up to this revision have been received. */
  get revision(): number {
    return this.#next - 1;
  }

  /** Call this once all events have had time to arrive. Any that are missing count as lost. */
  end(): void {
    if (this.#current !== undefined) {
      this.#current.isOpenAtEnd = this.#current.createdRevision !== undefined;
    }
    this.drop();
  }

  /** Stops watching without a completeness check, as when the member is removed. */
  drop(): void {
    this.#isOver = true;
    this.#current = undefined;
    this.#close();
  }
}
