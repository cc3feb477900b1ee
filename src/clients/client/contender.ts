/**
 * The queue behind locks and elections. It uses the same keys as etcd's clients: each contender has
 * the key `<name>/<lease in hex>`, and the oldest key wins.
 *
 * Calls with the same lease share a key, and a request that timed out may still be applied later. A
 * late delete must not remove a key that a newer call relies on. So, as in rpc/wait-queue.ts, a
 * call that finds the key in place writes it again (adoption), and every delete compares the key's
 * mod revision. sweeper.ts deletes a key that is created late.
 */
import { errors } from "#errors";
import { offAbort, onAbort, unlessCancelled, untilAborted } from "./abort.ts";
import type { Backoff } from "./backoff.ts";
import { type Claim, type ClaimEvent, FREE, nextClaim } from "./claim.ts";
import { cancelled, ClientError, isRefusal } from "./error.ts";
import { isTransient } from "./error-table.ts";
import { FINISHED, watchAfter } from "./patterns/context.ts";
import type { RecipeClient } from "./recipe-client.ts";
import { claimsOf, type Session } from "./session.ts";
import { compare, op, type TxnParts } from "./txn.ts";
import type {
  Compare,
  CommitOptions,
  KeyValue,
  ResponseHeader,
  TxnResponse,
  WaitOptions,
} from "./types.ts";
import type { UnaryOptions } from "./unary-call.ts";

export function refusal(
  id: "Locked" | "SessionExpired" | "ElectionNotLeader" | "ElectionNoLeader",
) {
  return new ClientError(errors[id].code, errors[id].message);
}

export function keyGone(): Error {
  return new Error("its key was deleted, or its lease revoked");
}

export const OLDEST = {
  prefix: true,
  sortTarget: "create",
  sortOrder: "ascend",
  limit: 1,
} as const;

export function queuePrefix(name: Buffer): Buffer {
  return Buffer.concat([name, Buffer.from("/")]);
}

/** One call's place in the queue of a lock or an election. */
export class Contender {
  readonly key: Buffer;
  readonly session: Session;
  /** The key's create revision, which is the fencing token. */
  revision = 0;
  #modRevision = 0;
  #fence: Compare | undefined = undefined;
  readonly #released = new AbortController();
  readonly #prefix: Buffer;
  readonly #client: RecipeClient;
  readonly #id: string;
  readonly #checkAhead: ((pair: KeyValue) => void) | undefined;

  /**
   * Creates a contender for the lock or election `name`. Before it waits for a key that is ahead in
   * the queue, it passes that key to `checkAhead`, which may throw to leave the queue.
   */
  constructor(
    client: RecipeClient,
    session: Session,
    name: Buffer,
    checkAhead?: (pair: KeyValue) => void,
  ) {
    this.#checkAhead = checkAhead;
    this.#client = client;
    this.session = session;
    this.#prefix = queuePrefix(name);
    this.key = Buffer.concat([this.#prefix, Buffer.from(session.lease.toString(16))]);
    this.#id = this.key.toString("latin1");
  }

  /** A condition that is true while the granted key exists. */
  get fence(): Compare {
    this.#fence ??= {
      ...compare.createRevision(this.key, "=", this.revision),
      namespace: this.#client.namespace,
    };
    return this.#fence;
  }

  /**
   * Joins the queue, and resolves once this contender is first in it. On failure it leaves the
   * queue. If `value` is undefined and the key already exists, the key keeps its value.
   */
  async acquire(
    value: Buffer | undefined,
    options: { readonly signal: AbortSignal; readonly tryOnly?: boolean | undefined },
  ): Promise<void> {
    const signal = withSession(this.session, options.signal);
    const release = this.#pendingRelease();
    if (release !== undefined) {
      await untilAborted(release, signal).catch(() => {
        throw failureOf(this.session, cancelled());
      });
    }
    this.#record({ kind: "entered" });
    this.#client.sweepers.claimedBy(this.#id, this.session);
    try {
      while (!(await this.#join(value, signal))) {
        if (options.tryOnly === true) throw refusal("Locked");
        if (await this.#waitForTurn(signal)) break;
      }
    } catch (error) {
      const claim = this.#record({ kind: "gaveUp" });
      if (claim.state === "free") await this.#withdraw(claim);
      throw failureOf(this.session, error);
    }
    this.#record({ kind: "granted" });
  }

  /**
   * Watches the granted key until it is released or the session ends. The signal is aborted when
   * the lease is lost, someone else deletes the key or the cluster is restored.
   */
  watchForLoss(): AbortSignal {
    const { session } = this;
    // Not AbortSignal.any, whose result stays in memory for as long as it has a listener.
    const lost = new AbortController();
    const lose = (): void => lost.abort(session.lost.reason);
    if (session.lost.aborted) lose();
    onAbort(session.lost, lose);
    onAbort(this.#released.signal, () => offAbort(session.lost, lose));
    const ended = withSession(session, this.#released.signal);
    this.follow(ended).catch((error: unknown) => {
      if (!ended.aborted) lost.abort(error);
    });
    return lost.signal;
  }

  /** Rejects when the granted key is deleted, the cluster is restored, or `signal` is aborted. */
  async follow(signal = this.session.over): Promise<never> {
    const { core, store } = this.#client;
    const { key, revision } = this;
    const backoff = core.backoff();
    for (; ; await backoff.take(signal)) {
      try {
        const read = await store.get(key, { signal, withIncarnation: true });
        if (read.kvs[0]?.createRevision !== revision) break;
        const watch = watchAfter(this.#client, key, read, { filters: ["noPut"], signal });
        await watch.next().finally(() => watch.cancel());
        break;
      } catch (error) {
        const mayPass = isTransient(core.meaningOf(error).remedy);
        if (!mayPass && !isRefusal(error, "Compacted")) throw error;
      }
    }
    throw keyGone();
  }

  /**
   * Deletes the key, unless it has been deleted and created again since it was granted. If the call
   * fails in an outage or is aborted, that is done later. `onReleased` is called once it is gone.
   */
  release({ signal, timeoutMs }: WaitOptions, onReleased?: () => void): Promise<ResponseHeader> {
    this.#released.abort(FINISHED);
    const attempt = async (options: UnaryOptions): Promise<ResponseHeader> => {
      const header = await this.#remove(options);
      onReleased?.();
      return header;
    };
    const hold = this.#holdAt(this.revision);
    const released = this.#client.releases.run(hold, attempt, { timeoutMs }, this.session.over);
    return unlessCancelled(released, signal);
  }

  async #remove(options: UnaryOptions): Promise<ResponseHeader> {
    for (;;) {
      const txn = {
        compare: [compare.modRevision(this.key, "=", this.#modRevision)],
        success: [op.delete(this.key)],
        failure: [op.get(this.key)],
      };
      const response = await this.#commit(txn, options);
      const found = pairAt(response, 0);
      if (found?.createRevision !== this.revision) {
        this.#record({ kind: "released", createRevision: this.revision });
        return response.header;
      }
      this.#modRevision = found.modRevision;
    }
  }

  /** Names one tenure of the key, for `Releases`. */
  #holdAt(createRevision: number): string {
    return `${createRevision} ${this.#id}`;
  }

  /** A key that is still being released must not be adopted, since the release would delete it. */
  #pendingRelease(): Promise<void> | undefined {
    const { createRevision } = claimsOf(this.session).get(this.#id) ?? FREE;
    return this.#client.releases.pending(this.#holdAt(createRevision));
  }

  /** Applies `event` to the session's claim on this key. No other code changes a claim. */
  #record(event: ClaimEvent): Claim {
    const claims = claimsOf(this.session);
    const claim = nextClaim(claims.get(this.#id) ?? FREE, event);
    if (claim.state !== "free") claims.set(this.#id, claim);
    else if (claims.delete(this.#id)) this.#client.sweepers.wake(this.#id);
    return claim;
  }

  /**
   * Creates the contender's key, or rewrites it if it exists, and returns whether it heads the
   * queue. A write is not aborted in flight, since its outcome would be unknown.
   */
  async #join(value: Buffer | undefined, signal: AbortSignal): Promise<boolean> {
    let found: KeyValue | undefined;
    for (;;) {
      if (signal.aborted) throw cancelled();
      const sentIn = claimsOf(this.session).get(this.#id) ?? FREE;
      const response = await this.#write(found, value);
      if (response.succeeded) {
        this.#modRevision = response.header.revision;
        this.revision = found?.createRevision ?? this.#modRevision;
        const written = { modRevision: this.#modRevision, createRevision: this.revision };
        this.#record({ kind: "wrote", sentIn, replaces: found?.modRevision ?? 0, ...written });
        if (signal.aborted) throw cancelled();
        const oldest = pairAt(response, 1);
        if (oldest?.createRevision === this.revision) return true;
        if (oldest !== undefined) this.#checkAhead?.(oldest);
        return false;
      }
      found = pairAt(response, 0);
    }
  }

  /**
   * Writes the contender's key, provided that it is still as last read. `found` is the pair that
   * was read, or undefined if the key is expected to be missing.
   */
  async #write(found: KeyValue | undefined, value: Buffer | undefined): Promise<TxnResponse> {
    const replaces = found?.modRevision ?? 0;
    const ignoreValue = found !== undefined && value === undefined;
    const put = op.put(this.key, value ?? "", { lease: this.session.lease, ignoreValue });
    const txn = {
      compare: [compare.modRevision(this.key, "=", replaces)],
      success: [put, op.get(this.#prefix, OLDEST)],
      failure: [op.get(this.key)],
    };
    const onUnknownOutcome = (): void => {
      const { isCreator } = this.#record({ kind: "mayHaveWritten", replaces });
      if (isCreator) this.#client.sweepers.start(this.#id, this.session);
    };
    return await this.#commit(txn, { onUnknownOutcome });
  }

  /**
   * Waits until no older key is left in the queue, and resolves to true. If this contender's key is
   * deleted first, resolves to false if another call shared the key (that call may have withdrawn
   * it), and rejects otherwise.
   */
  async #waitForTurn(signal: AbortSignal): Promise<boolean> {
    const older = {
      ...OLDEST,
      sortOrder: "descend",
      maxCreateRevision: this.revision - 1,
    } as const;
    const success = [op.get(this.#prefix, older), op.get(this.key)];
    let wasShared = this.#modRevision !== this.revision;
    for (;;) {
      const response = await this.#commit(
        { compare: [], success, failure: [] },
        { signal, withIncarnation: true },
      );
      const [previous, own] = [pairAt(response, 0), pairAt(response, 1)];
      if (own?.createRevision !== this.revision) {
        if (wasShared) return false;
        throw refusal("SessionExpired");
      }
      if (previous === undefined) return true;
      this.#checkAhead?.(previous);
      wasShared ||= own.version > 1;
      const from = {
        startRevision: response.header.revision + 1,
        incarnation: response.incarnation,
      };
      const watches = [previous.key, this.key].map((key) =>
        this.#client.watch(key, { ...from, signal, overlap: "resumed" }),
      );
      const deletions = watches.map(async (watch) => {
        for await (const { events } of watch) {
          wasShared ||= events.some(({ type, kv }) => type === "put" && kv.key.equals(this.key));
          if (events.some(({ type }) => type === "delete")) return;
        }
      });
      try {
        await Promise.race(deletions);
      } catch (error) {
        // A disconnected watch can fall behind a compaction. Ignore that: the keys are read again.
        if (!isRefusal(error, "Compacted")) throw error;
      } finally {
        for (const watch of watches) watch.cancel();
      }
    }
  }

  /**
   * Deletes the key to leave the queue, and resolves after the first attempt. Retries in the
   * background while the cluster is unavailable. Any other error is ignored, so that the caller
   * learns why its wait failed; the key then stays until the lease ends.
   */
  async #withdraw(claim: Claim, retries?: Backoff): Promise<void> {
    const { core } = this.#client;
    const options = retries === undefined ? {} : { signal: this.session.over };
    let { modRevision, createRevision } = claim;
    try {
      if (modRevision === "unknown") {
        const { kvs } = await this.#client.store.get(this.key, options);
        // Keep the key if a later call on this session has claimed it, since that call may have
        // written the pair that was just read.
        if (claimsOf(this.session).has(this.#id)) return;
        modRevision = kvs[0]?.modRevision ?? 0;
        createRevision = kvs[0]?.createRevision ?? 0;
      }
      if (modRevision === 0) return;
      const remove = op.delete(this.key);
      const isFirst = compare.createRevision(this.#prefix, ">", createRevision - 1, {
        prefix: true,
      });
      const unlessFirst = op.txn({ compare: [isFirst], success: [], failure: [remove] });
      const isUnchanged = compare.modRevision(this.key, "=", modRevision);
      const success = [claim.isCreator ? remove : unlessFirst];
      await this.#commit({ compare: [isUnchanged], success, failure: [] }, options);
    } catch (error) {
      if (!isTransient(core.meaningOf(error).remedy)) return;
      const backoff = retries ?? core.backoff();
      const known = { ...claim, modRevision, createRevision };
      void backoff.take(this.session.over).then(() => this.#withdraw(known, backoff));
    }
  }

  #commit(txn: TxnParts, options: CommitOptions & UnaryOptions): Promise<TxnResponse> {
    return this.#client.store.commit(txn, { ...options, isRepeatable: true });
  }
}

/** The first pair that the operation at `index` read. */
function pairAt({ responses }: TxnResponse, index: number): KeyValue | undefined {
  const response = responses[index];
  return response?.kind === "range" ? response.range.kvs[0] : undefined;
}

/** Maps the error of a failed wait to SessionExpired if the session or its lease has ended. */
export function failureOf(session: Session, error: unknown): unknown {
  const isOver = session.over.aborted || isRefusal(error, "LeaseNotFound");
  return isOver ? refusal("SessionExpired") : error;
}

/** Returns a signal that aborts when the caller's signal does or the session ends. */
export function withSession({ over }: Session, signal: AbortSignal): AbortSignal {
  return AbortSignal.any([signal, over]);
}
