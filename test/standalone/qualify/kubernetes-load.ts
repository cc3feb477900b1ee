/**
 * What kube-apiserver does to its store, at a steady rate and in bounded memory: guarded updates,
 * objects that come and go, events on leases, a watch cache, paged lists and compaction.
 * It checks that no acknowledged write is lost and that the watch misses nothing.
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { Prng } from "#base";
import { type Client, CompactedError, compare, connect, op } from "#client";

const PREFIX = "/registry/";
const END = "/registry0";
const WRITERS = 8;
const OBJECTS_PER_WRITER = 150;
const WRITER_PAUSE_MS = 100;
const OBJECT_BYTES = 6_000;
const PAGE_KEYS = 500;
const EVENT_TTL_SECONDS = 60;
const COMPACT_PERIOD_MS = 60_000;
const LIST_PERIOD_MS = 10_000;

export class KubernetesLoad {
  readonly counts = { writes: 0, failedCalls: 0, events: 0, lists: 0, compactions: 0 };
  readonly problems: string[] = [];
  readonly #endpoints: () => readonly string[];
  readonly #prng: Prng;
  readonly #stop = new AbortController();
  readonly #tasks: Promise<void>[];
  /** The watch cache: mod revisions by key, as of `#cacheRevision`. 0: it must list first. */
  #cache = new Map<string, number>();
  #cacheRevision = 0;
  #client: Client;
  #lease = 0n;
  #compactTo = 0;

  /** `endpoints` changes when a member is replaced. */
  constructor(endpoints: () => readonly string[], prng: Prng) {
    this.#endpoints = endpoints;
    this.#prng = prng;
    this.#client = this.#connect();
    this.#tasks = [
      ...Array.from({ length: WRITERS }, (_, writer) => this.#write(writer)),
      this.#repeat(1_000, () => this.#watch()),
      this.#repeat(LIST_PERIOD_MS, () => this.#checkCache()),
      this.#repeat(COMPACT_PERIOD_MS, () => this.#compactAndReconnect()),
      this.#repeat(200, () => this.#recordEvent()),
    ];
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    this.#client.close();
    await Promise.all(this.#tasks);
  }

  #connect(): Client {
    return connect({ endpoints: [...this.#endpoints()], timeoutMs: 3_000 });
  }

  /** A failed assertion is a problem. A failed call is expected under faults, and is counted. */
  async #repeat(pauseMs: number, step: () => Promise<void>): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      try {
        await step();
      } catch (error) {
        if (error instanceof assert.AssertionError) this.problems.push(error.message);
        else if (!signal.aborted) this.counts.failedCalls += 1;
      }
      await sleep(pauseMs, undefined, { signal }).catch(() => assert.ok(signal.aborted));
    }
  }

  /** Each writer owns its objects, and replaces one by a new name now and then. */
  #write(writer: number): Promise<void> {
    const objects = Array.from({ length: OBJECTS_PER_WRITER }, () => ({
      generation: 0,
      revision: 0,
    }));
    return this.#repeat(WRITER_PAUSE_MS, async () => {
      const slot = this.#prng.below(objects.length);
      const object = objects[slot] as (typeof objects)[number];
      const keyOf = (generation: number): string => `${PREFIX}pods/${writer}/${slot}/${generation}`;
      const key = keyOf(object.generation);
      // Like a real object, it compresses to about a third.
      const value = Buffer.alloc(OBJECT_BYTES, this.#prng.bytes(OBJECT_BYTES / 3));
      const isReplaced = this.#prng.chance(0.1);
      const writes = isReplaced
        ? [op.delete(key), op.put(keyOf(object.generation + 1), value)]
        : [op.put(key, value)];
      const { header, succeeded } = await this.#client.kv
        .txn()
        .if(compare.modRevision(key, "=", object.revision))
        .andThen(...writes)
        .commit();
      if (succeeded) {
        this.counts.writes += 1;
        object.revision = header.revision;
        if (isReplaced) object.generation += 1;
        return;
      }
      // An earlier write whose call failed has taken effect, so the object must be newer.
      const { kvs } = await this.#client.kv.get(`${PREFIX}pods/${writer}/${slot}/`, {
        prefix: true,
        keysOnly: true,
      });
      const acknowledged = object.revision;
      const newest = kvs.toSorted((a, b) => a.modRevision - b.modRevision).at(-1);
      object.revision = newest?.modRevision ?? 0;
      object.generation = Number(newest?.key.toString().split("/").at(-1) ?? 0);
      assert.ok(object.revision > acknowledged, `${key}: the write at ${acknowledged} was lost`);
    });
  }

  async #recordEvent(): Promise<void> {
    // As in kube-apiserver, events share a lease for a while.
    if (this.#lease === 0n || this.#prng.chance(0.02)) {
      this.#lease = (await this.#client.lease.grant(EVENT_TTL_SECONDS)).id;
    }
    const key = `${PREFIX}events/${this.#prng.uint32()}`;
    await this.#client.kv.put(key, this.#prng.bytes(500), { lease: this.#lease });
    this.counts.writes += 1;
  }

  /** Lists all objects at `revision`, or at the current revision if that is 0. */
  async #list(revision: number): Promise<{ revisions: Map<string, number>; revision: number }> {
    const revisions = new Map<string, number>();
    for (let from = PREFIX, at = revision; ;) {
      const page = await this.#client.kv.get(from, {
        rangeEnd: END,
        limit: PAGE_KEYS,
        revision: at,
      });
      at ||= page.header.revision;
      for (const { key, modRevision } of page.kvs) revisions.set(key.toString(), modRevision);
      if (!page.more) return { revisions, revision: at };
      from = `${page.kvs.at(-1)?.key.toString()}\0`;
    }
  }

  async #watch(): Promise<void> {
    if (this.#cacheRevision === 0) {
      ({ revisions: this.#cache, revision: this.#cacheRevision } = await this.#list(0));
    }
    const options = { prefix: true, prevKv: true, startRevision: this.#cacheRevision + 1 };
    try {
      for await (const { events } of this.#client.watch(PREFIX, options)) {
        for (const { type, kv } of events) {
          assert.ok(kv.modRevision >= this.#cacheRevision, `watch went back to ${kv.modRevision}`);
          if (type === "put") this.#cache.set(kv.key.toString(), kv.modRevision);
          else this.#cache.delete(kv.key.toString());
          this.#cacheRevision = kv.modRevision;
          this.counts.events += 1;
        }
      }
    } catch (error) {
      if (error instanceof CompactedError) this.#cacheRevision = 0;
      throw error;
    }
  }

  /** As kube-apiserver's consistency check: the cache equals a list at the cache's revision. */
  async #checkCache(): Promise<void> {
    const [cache, revision] = [new Map(this.#cache), this.#cacheRevision];
    if (revision === 0) return;
    const { revisions } = await this.#list(revision);
    const wrong = [...cache.keys(), ...revisions.keys()].find(
      (key) => cache.get(key) !== revisions.get(key),
    );
    assert.ok(wrong === undefined, `watch and list differ on ${wrong} at revision ${revision}`);
    this.counts.lists += 1;
  }

  /** Compacts and reconnects. Reconnecting shows whether members leak closed connections. */
  async #compactAndReconnect(): Promise<void> {
    const previous = this.#client;
    this.#client = this.#connect();
    previous.close();
    const revision = this.#compactTo;
    this.#compactTo = this.#cacheRevision;
    if (revision === 0) return;
    await this.#client.kv.compact(revision);
    this.counts.compactions += 1;
  }
}
