/**
 * Proposes v2 log entries, but only if every member supports them. A v2 entry would crash etcd 3.6
 * and later.
 */
import type { Caller } from "#auth";
import { Code, EtcdError } from "#errors";
import type { Timer } from "#io";
import type { Requester } from "#scheduler";
import type { V2Outcome } from "#v2store";
import { emptyV2Request, type V2Request } from "#wire";
import type { V2Options } from "./types.ts";

/** How often the leader looks for expired keys, as in etcd. */
const SYNC_PERIOD_MS = 500;
/**
 * The size limit of the v2 store, which is kept entirely in memory. At this size, only deletions
 * are accepted.
 */
const STORE_BYTES_MAX = 512 * 1024 * 1024;

/** The v2 store is full, and accepts only deletions. Sent as v2 error 300. */
const STORE_FULL = new EtcdError(
  "V2StoreFull",
  Code.RESOURCE_EXHAUSTED,
  "the v2 store has reached its limit of 512 MiB; delete keys",
);

export class V2Writer {
  readonly #options: V2Options;
  readonly #isServed: boolean;
  readonly #timer: Timer;
  #isSyncing = false;
  #lastSyncError = "";

  /**
   * Starts the timer that expires keys. `isServed` is whether --enable-v2 is set. The timer runs
   * either way, because the leader expires the keys and any member may become the leader.
   */
  constructor(options: V2Options, isServed: boolean) {
    this.#options = options;
    this.#isServed = isServed;
    this.#timer = options.timers.every(SYNC_PERIOD_MS, () => this.#sync());
  }

  close(): void {
    this.#timer.cancel();
  }

  /** Proposes a write. Resolves to an EtcdError if it was not applied or its outcome is unknown. */
  write(
    request: V2Request,
    caller?: Caller,
    requester?: Requester,
  ): Promise<V2Outcome | EtcdError | undefined> {
    const { member } = this.#options;
    const grows = request.method === "PUT" || request.method === "POST";
    const isFull = grows && member.v2.sizeBytes >= STORE_BYTES_MAX;
    const refusal = isFull ? STORE_FULL : this.#checkMembers();
    return new Promise((resolve) => {
      if (refusal !== undefined) return resolve(refusal);
      member.propose(
        { kind: "v2", request },
        {
          done: (response) => resolve(response.kind === "v2" ? response.outcome : undefined),
          refused: resolve,
        },
        caller,
        requester,
      );
    });
  }

  #checkMembers(): EtcdError | undefined {
    const [blockingMember] = this.#options.member.negotiation.blockingMembers("v2");
    if (blockingMember === undefined) return undefined;
    const problem =
      blockingMember.release === undefined
        ? "has not been reached yet; the first v2 write needs all members"
        : "cannot apply v2 writes; upgrade or remove it";
    const message = `member ${blockingMember.id.toString(16)} ${problem}`;
    /** A member cannot apply v2 writes, or has not been reached. Sent as v2 error 300. */
    return new EtcdError("V2NotSupported", Code.FAILED_PRECONDITION, message);
  }

  /**
   * Proposes a SYNC log entry if one is needed. The leader proposes one when a key is due to
   * expire: the entry carries the leader's time, so all members expire the same keys. A member that
   * serves the v2 API also proposes one to activate the v2 store, if it is not active yet.
   */
  #sync(): void {
    const { member, clock, logger } = this.#options;
    if (this.#isSyncing || member.isQuarantined) return;
    const timeMs = Math.floor(clock.wallMs());
    const isDue = member.v2.isActive
      ? member.leader === member.id && member.v2.nextExpiryMs <= timeMs
      : this.#isServed && member.leader !== 0n && this.#checkMembers() === undefined;
    if (!isDue) return;
    this.#isSyncing = true;
    void this.write({ ...emptyV2Request("SYNC"), timeMs }).then((outcome) => {
      this.#isSyncing = false;
      const error = outcome instanceof EtcdError ? outcome.message : "";
      // After a success, run again at once: a SYNC entry expires only a limited number of keys.
      if (error === "") this.#sync();
      else if (error !== this.#lastSyncError) logger.warn("cannot expire v2 keys now", { error });
      this.#lastSyncError = error;
    });
  }
}
