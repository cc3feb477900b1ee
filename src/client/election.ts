import {
  Contender,
  type RecipeClient,
  refusal,
  unlessCompacted,
  type WaitOptions,
} from "./contender.ts";
import { valueOf } from "./kv-messages.ts";
import type { Session } from "./session.ts";
import { compare, op } from "./txn.ts";
import type { Bytes, CallOptions, KeyValue, ResponseHeader } from "./types.ts";

/** Won: the right to speak for the election's name, as long as the session lives. */
export class Leadership {
  readonly #client: RecipeClient;
  readonly #contender: Contender;

  /** By `Election.campaign`. */
  constructor(client: RecipeClient, contender: Contender) {
    this.#client = client;
    this.#contender = contender;
  }

  get key(): Buffer {
    return this.#contender.key;
  }

  get revision(): number {
    return this.#contender.revision;
  }

  get session(): Session {
    return this.#contender.session;
  }

  /** Aborted when the leadership is no longer certain. */
  get lost(): AbortSignal {
    return this.session.lost;
  }

  /** Says something new as the leader. Rejects with "election: not leader" when it is over. */
  async proclaim(value: Bytes, options: CallOptions = {}): Promise<ResponseHeader> {
    const { header, succeeded } = await this.#client.kv
      .txn()
      .if(compare.createRevision(this.key, "=", this.revision))
      .andThen(op.put(this.key, value, { lease: this.session.lease }))
      .commit({ isRepeatable: true, ...options });
    if (!succeeded) throw refusal("ElectionNotLeader");
    return header;
  }

  /** Steps down; nothing happens when it was over already. */
  resign(): Promise<ResponseHeader> {
    return this.#contender.release();
  }
}

/** An election: candidates line up under a name, and the one that came first leads. */
export class Election {
  readonly #client: RecipeClient;
  readonly #name: Bytes;

  /** By `Client.election`. */
  constructor(client: RecipeClient, name: Bytes) {
    this.#client = client;
    this.#name = name;
  }

  /** Lines up with `value` and resolves when it leads. */
  async campaign(session: Session, value: Bytes, options: WaitOptions = {}): Promise<Leadership> {
    const contender = new Contender(this.#client, session, this.#name);
    await contender.acquire(value, { signal: options.signal });
    return new Leadership(this.#client, contender);
  }

  /** The leader's key and value. Rejects with "election: no leader". */
  async leader(options: CallOptions = {}): Promise<{ header: ResponseHeader; kv: KeyValue }> {
    const { header, kv } = await this.#first(options);
    if (kv === undefined) throw refusal("ElectionNoLeader");
    return { header, kv };
  }

  async #first(options: CallOptions & { readonly revision?: number }) {
    const { header, kvs } = await this.#client.kv.get(this.#prefix(), {
      prefix: true,
      sortOrder: "ascend",
      sortTarget: "create",
      limit: 1,
      ...options,
    });
    return { header, kv: kvs[0] };
  }

  #prefix(): Buffer {
    return Buffer.concat([valueOf(this.#name), Buffer.from("/")]);
  }

  /**
   * The leader, and each one and each value that follows. Ends when the loop is left. What was
   * compacted before it could be told is left out, and the value that stands may then come twice.
   */
  async *observe({ signal }: WaitOptions = {}): AsyncGenerator<KeyValue, void, void> {
    /** When the last one went; whoever led then may be gone by now. 0 = who leads now is asked. */
    let revision = 0;
    for (;;) {
      const first = await this.#first({ signal, revision }).catch(unlessCompacted);
      const startRevision = (revision || (first?.header.revision ?? 0)) + 1;
      revision = 0;
      if (first?.kv !== undefined) {
        yield first.kv;
        revision = yield* this.#follow(first.kv.key, startRevision, signal);
      } else if (first !== undefined) {
        revision = await this.#untilSomeone(startRevision, signal);
      }
    }
  }

  /** What one leader says until it steps down; when that was, 0 = that was compacted. */
  async *#follow(
    key: Buffer,
    startRevision: number,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<KeyValue, number, void> {
    try {
      for await (const { events } of this.#client.watch(key, { startRevision, signal })) {
        for (const { type, kv } of events) {
          if (type === "delete") return kv.modRevision;
          yield kv;
        }
      }
    } catch (error) {
      unlessCompacted(error);
    }
    return 0;
  }

  /** When the next candidate came; 0 = that was compacted. */
  async #untilSomeone(startRevision: number, signal: AbortSignal | undefined): Promise<number> {
    const watch = this.#client.watch(this.#prefix(), {
      prefix: true,
      startRevision,
      signal,
      filters: ["noDelete"],
    });
    const next = await watch.next().catch(unlessCompacted);
    watch.cancel();
    return next?.value?.events[0]?.kv.modRevision ?? 0;
  }
}
