import { limitArguments, readBytes, readFunction } from "./arguments.ts";
import { Contender, OLDEST, queuePrefix, refusal } from "./contender.ts";
import { cancelled, rejectWithCaller } from "./error.ts";
import { isTransient } from "./error-table.ts";
import { isRevisionGone } from "./cluster-reset.ts";
import { readCallOptions, readWaitOptions } from "./option-rules.ts";
import type { RecipeClient } from "./recipe-client.ts";
import { abortAfter, FINISHED, scopeOf, within } from "./patterns/context.ts";
import { type Hold, lead, type LeadOptions, readLeadOptions } from "./patterns/hold.ts";
import { readSession, type Session } from "./session.ts";
import { op } from "./txn.ts";
import type {
  Compare,
  Bytes,
  CallOptions,
  KeyValue,
  ResponseHeader,
  WaitOptions,
} from "./types.ts";
import type { WatchOptions } from "./watch.ts";

/** A won election. It lasts until `resign` or until the session ends. */
export class Leadership {
  readonly #client: RecipeClient;
  readonly #contender: Contender;
  readonly #lost: AbortSignal;

  /** @internal Use `Election.campaign`. */
  constructor(client: RecipeClient, contender: Contender) {
    this.#client = client;
    this.#contender = contender;
    this.#lost = contender.watchForLoss();
  }

  /** The leader's key: the election's name, a slash, and the lease ID in hexadecimal. */
  get key(): Buffer {
    return this.#contender.key;
  }

  /** The key's create revision. It rises with each leader, so it serves as a fencing token. */
  get revision(): number {
    return this.#contender.revision;
  }

  /** A condition that is true only during this leadership, for the `fence` option of a write. */
  get fence(): Compare {
    return this.#contender.fence;
  }

  /** The session that won the election. */
  get session(): Session {
    return this.#contender.session;
  }

  /** Aborted when the leadership may be lost, other than by `resign` or by ending its session. */
  get lost(): AbortSignal {
    return this.#lost;
  }

  /** Updates the leader's value. Rejects with "election: not leader" if leadership is lost. */
  async proclaim(value: Bytes, options?: CallOptions): Promise<ResponseHeader> {
    const success = [op.put(this.key, value, { lease: this.session.lease })];
    const { header, succeeded } = await this.#client.store.commit(
      { compare: [this.fence], success, failure: [] },
      { ...readCallOptions(options, "leadership.proclaim"), isRepeatable: true },
    );
    if (!succeeded) throw refusal("ElectionNotLeader");
    return header;
  }

  /**
   * Steps down. Does nothing if the leadership has already ended. If this rejects because of an
   * outage or its signal, the client steps down once it can.
   */
  async resign(options?: WaitOptions): Promise<ResponseHeader> {
    return await this.#contender.release(readWaitOptions(options, "leadership.resign"));
  }

  /** Steps down at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.resign();
  }
}

limitArguments("leadership", Leadership.prototype);

/** A leader election: candidates queue under a name, and the oldest one leads. */
export class Election {
  readonly #client: RecipeClient;
  readonly #name: Buffer;

  /** @internal Use `Client.election`. */
  constructor(client: RecipeClient, name: Buffer) {
    this.#client = client;
    this.#name = name;
  }

  /**
   * Campaigns with `value`, and runs `work` once elected. After a lost leadership or an outage it
   * waits for `work` to end, and campaigns again. Resigns and resolves when `work` returns while
   * still leading, `options.signal` is aborted or the client is closed. Rejects if `work` throws
   * while leading, or the cluster refuses the campaign.
   */
  async lead(value: Bytes, work: (hold: Hold) => unknown, options?: LeadOptions): Promise<void> {
    await lead(
      this.#client,
      this.#name,
      readBytes(value, "the value"),
      readFunction(work, "the work"),
      readLeadOptions(options, "election.lead"),
    );
  }

  /** Enters the election with `value`, and resolves once elected. A session is one candidate. */
  async campaign(session: Session, value: Bytes, options?: WaitOptions): Promise<Leadership> {
    const client = this.#client;
    const contender = new Contender(client, readSession(session, "the session"), this.#name);
    const bytes = readBytes(value, "the value");
    const win = async (signal: AbortSignal): Promise<Leadership> => {
      await contender.acquire(bytes, { signal });
      return new Leadership(client, contender);
    };
    const wait = readWaitOptions(options, "election.campaign");
    const awaited = `the election "${String(this.#name)}"`;
    return await within(client.core, wait, awaited, win, (late) => late.resign());
  }

  /** Returns the leader's key and value, or rejects with "election: no leader". */
  async leader(options?: CallOptions): Promise<{ header: ResponseHeader; kv: KeyValue }> {
    const { header, kv } = await this.#first(readCallOptions(options, "election.leader"));
    if (kv === undefined) throw refusal("ElectionNoLeader");
    return { header, kv };
  }

  async #first(options: CallOptions & { readonly revision?: number }) {
    const prefix = queuePrefix(this.#name);
    const read = await this.#client.store.get(prefix, {
      ...OLDEST,
      ...options,
      withIncarnation: true,
    });
    return { ...read, kv: read.kvs[0] };
  }

  /**
   * Yields the current leader, then every later leader and proclaimed value, until the caller
   * leaves the loop. Changes lost to a compaction or a restore are skipped; the current value may
   * then repeat. `timeoutMs` limits the wait for the first leader.
   */
  observe(options?: WaitOptions): AsyncGenerator<KeyValue, void, void> {
    const left = new AbortController();
    const leaders = this.#observe(readWaitOptions(options, "election.observe"), left.signal);
    // A generator queues `return` behind a pending `next`, which may wait forever.
    const finish = leaders.return.bind(leaders);
    leaders.return = (value) => {
      left.abort(FINISHED);
      return finish(value);
    };
    return leaders;
  }

  async *#observe(
    { signal, timeoutMs }: WaitOptions,
    left: AbortSignal,
  ): AsyncGenerator<KeyValue, void, void> {
    const { core } = this.#client;
    const scope = scopeOf(core, signal);
    left.addEventListener("abort", () => scope.abort(FINISHED));
    const timer = abortAfter(core, scope, timeoutMs, `a leader of "${String(this.#name)}"`);
    try {
      for await (const leader of this.#leaders(scope.signal)) {
        timer?.cancel();
        if (signal?.aborted === true || scope.signal.aborted) throw cancelled();
        yield leader;
      }
    } catch (error) {
      if (left.aborted) return;
      await rejectWithCaller(scope.signal.aborted ? scope.signal.reason : error);
    } finally {
      timer?.cancel();
      scope.abort(FINISHED);
    }
  }

  async *#leaders(signal: AbortSignal): AsyncGenerator<KeyValue, void, void> {
    /** The revision of the last leader change, at which the next leader is read. 0 = latest. */
    let revision = 0;
    const { core } = this.#client;
    const backoff = core.backoff();
    for (let hasRead = false; ; hasRead = true) {
      try {
        const first = await this.#first({ signal, revision }).catch((error: unknown) => {
          if (!hasRead || !isTransient(core.meaningOf(error).remedy)) throw error;
        });
        if (first === undefined) {
          await backoff.take(signal);
          continue;
        }
        backoff.reset();
        const { header, incarnation } = first;
        const from = { startRevision: (revision || header.revision) + 1, incarnation, signal };
        if (first.kv === undefined) revision = await this.#waitForCandidate(from);
        else revision = yield* this.#follow(first.kv, from);
      } catch (error) {
        if (!isRevisionGone(error)) throw error;
        revision = 0;
      }
    }
  }

  /** Yields one leader's values. Returns the revision of its deletion, or 0 if the watch ends. */
  async *#follow(leader: KeyValue, from: WatchOptions): AsyncGenerator<KeyValue, number, void> {
    yield leader;
    const watch = this.#client.watch(leader.key, { ...from, overlap: "resumed" });
    for await (const { events } of watch) {
      for (const { type, kv } of events) {
        if (type === "delete") return kv.modRevision;
        yield kv;
      }
    }
    return 0;
  }

  /** Waits for a candidate. Returns the revision at which it joined, or 0 if the watch ends. */
  async #waitForCandidate(from: WatchOptions): Promise<number> {
    const prefix = queuePrefix(this.#name);
    const watch = this.#client.watch(prefix, { ...from, prefix: true, filters: ["noDelete"] });
    const next = await watch.next().finally(() => watch.cancel());
    return next.value?.events[0]?.kv.modRevision ?? 0;
  }
}

limitArguments("election", Election.prototype);
