/** Clients of a simulated cluster that run during faults and record their history. */
import type { Prng } from "#base";
import { EtcdError, errors } from "#errors";
import { type RecordedEvent, WatchRecorder } from "#fakes";
import { type SimulatedCluster, readKey } from "./harness.ts";
import { History } from "../../support/model/single-key.ts";
import type { ClusterNode } from "./node.ts";

/** An acknowledged write: it must remain readable at its revision. */
export interface Acknowledged {
  readonly key: string;
  readonly value: string;
  readonly revision: number;
}

/** Errors that guarantee that the write was not applied. */
const NEVER_DONE = new Set<unknown>([
  errors.TooManyRequests,
  errors.DeadlineExceeded,
  errors.NoSpace,
]);

/** Everything that the clients of one run have seen. */
export class Workload {
  readonly history = new History();
  readonly acknowledged: Acknowledged[] = [];
  /** Error message -> count. */
  readonly refusals = new Map<string, number>();
  readonly cluster: SimulatedCluster;
  reads = 0;
  isOver = false;
  #running: Promise<void>[] = [];

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster;
  }

  /** Starts clients that read and write a few keys at any member, until `finish`. */
  start(count: number, options: { keys: number; restMaxMs: number; prng: Prng }): void {
    for (let number = 1; number <= count; number += 1) {
      this.#running.push(this.#client(`c${number}`, options));
    }
  }

  /** Stops new operations and waits for those in flight. Advances simulated time. */
  async finish(): Promise<void> {
    this.isOver = true;
    await this.cluster.settled(Promise.all(this.#running));
    this.#running = [];
  }

  async #client(
    name: string,
    options: { keys: number; restMaxMs: number; prng: Prng },
  ): Promise<void> {
    const { prng, keys, restMaxMs } = options;
    for (let number = 1; !this.isOver; number += 1) {
      await this.#sleep(1 + prng.below(restMaxMs));
      const { live } = this.cluster;
      if (live.length === 0 || this.isOver) continue;
      const node = prng.pick(live);
      const key = `k${prng.below(keys)}`;
      if (prng.chance(0.5)) await this.write(node, key, `${name}-${number}`);
      else await this.read(node, key);
    }
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.cluster.time.after(ms, resolve));
  }

  /** Tries a put once and records the outcome; never rejects. Each `value` must be unique. */
  async write(node: ClusterNode, key: string, value: string): Promise<void> {
    const operation = this.history.call("write", key, value);
    try {
      const revision = await this.cluster.putOn(node, key, value);
      this.history.answered(operation);
      this.acknowledged.push({ key, value, revision });
      this.cluster.note(`${node.host} put ${key}=${value} at ${revision}`);
    } catch (error) {
      this.#note(node, `put ${key}=${value}`, error);
      if (NEVER_DONE.has(error)) this.history.withdraw(operation);
    }
  }

  async read(node: ClusterNode, key: string): Promise<void> {
    const operation = this.history.call("read", key);
    try {
      const value = await this.cluster.getOn(node, key);
      this.history.answered(operation, value);
      this.reads += 1;
      this.cluster.note(`${node.host} get ${key}=${value ?? "nothing"}`);
    } catch (error) {
      this.#note(node, `get ${key}`, error);
    }
  }

  #note(node: ClusterNode, what: string, error: unknown): void {
    const reason = error instanceof Error ? error.message : String(error);
    const name = error instanceof EtcdError ? reason : "process gone";
    this.refusals.set(name, (this.refusals.get(name) ?? 0) + 1);
    this.cluster.note(`${node.host} ${what}: ${reason}`);
  }

  /**
   * Throws unless the healed members hold every acknowledged write and the history is linearizable.
   * Revisions up to `compacted` are not checked.
   */
  check(nodes: readonly ClusterNode[] = this.cluster.live, compacted = 0): void {
    const kept = this.acknowledged.filter(({ revision }) => revision > compacted);
    for (const node of nodes) {
      for (const write of kept) checkAcknowledged(node, write);
    }
    const faults = this.history.faults();
    if (faults.length === 0) return;
    const operations = this.history.operations
      .filter(({ key }) => faults.includes(key))
      .map(
        ({ kind, key, value, calledAt, answeredAt }) =>
          `${kind} ${key} ${value ?? "nothing"} [${calledAt}, ${answeredAt}]`,
      );
    throw new Error(`not linearizable: ${faults.join(" ")}\n${operations.join("\n")}`);
  }
}

function checkAcknowledged(node: ClusterNode, { key, value, revision }: Acknowledged): void {
  const found = readKey(node.running, key, revision);
  if (found !== value) {
    throw new Error(`${node.host}: ${key} at ${revision} is ${found ?? "nothing"}, not ${value}`);
  }
}

/** Watches a range from revision 1, resuming on other members, and records violations. */
export class Follower {
  readonly events: RecordedEvent[] = [];
  /** Revision -> the simulated time at which its event arrived. */
  readonly seenAtMs = new Map<number, number>();
  readonly faults: string[] = [];
  /** How many times the watch was opened. */
  moves = 0;
  readonly #cluster: SimulatedCluster;
  readonly #key: string;
  readonly #rangeEnd: string;
  #run: object | undefined;
  #close: () => void = () => undefined;
  /** All events up to this revision were seen. */
  #revision = 0;
  /** Events up to this revision may have been lost to compaction. */
  #compacted = 0;

  constructor(cluster: SimulatedCluster, key: string, rangeEnd: string) {
    this.#cluster = cluster;
    this.#key = key;
    this.#rangeEnd = rangeEnd;
  }

  /** Closes the current watch and resumes on `node` after the last revision seen. */
  follow(node: ClusterNode): void {
    this.#close();
    const run = {};
    this.#run = run;
    const recorder = new WatchRecorder();
    recorder.onResponse = (response) => {
      if (this.#run !== run) return;
      if (response.kind === "ended") this.#run = undefined;
      if (response.kind === "canceled") return this.#canceled(response.compactRevision);
      if (response.kind !== "events") return;
      for (const event of response.events) this.#take(event, node.host);
    };
    const stream = node.running.kv.openWatchStream(recorder);
    this.#close = () => stream.close();
    const { process } = node;
    process.onEnd(() => {
      if (this.#run !== run) return;
      this.#run = undefined;
      this.#close = () => undefined;
    });
    stream.create({
      key: this.#key,
      rangeEnd: this.#rangeEnd,
      startRevision: this.#revision + 1,
      progressNotify: false,
      filters: [],
      prevKv: false,
      watchId: 0,
      fragment: false,
    });
    this.moves += 1;
  }

  /** The start revision was compacted: the next `resume` resumes after the compact revision. */
  #canceled(compactRevision: number): void {
    this.#run = undefined;
    this.#compacted = compactRevision;
    this.#revision = Math.max(this.#revision, compactRevision);
  }

  get isFollowing(): boolean {
    return this.#run !== undefined;
  }

  /** Resumes on a live member if the watch has ended. */
  resume(): void {
    const [node] = this.#cluster.live;
    if (!this.isFollowing && node !== undefined) this.follow(node);
  }

  #take(event: RecordedEvent, host: string): void {
    // Revisions must strictly increase, because these clients write only one key per revision.
    if (event.modRevision <= this.#revision) {
      this.faults.push(`${host}: revision ${event.modRevision} after ${this.#revision}`);
    }
    this.#revision = event.modRevision;
    this.seenAtMs.set(event.modRevision, this.#cluster.nowMs);
    this.events.push(event);
  }

  /** Throws unless every acknowledged write in its range was seen, once and in order. */
  check(acknowledged: readonly Acknowledged[]): void {
    if (this.faults.length > 0) throw new Error(`watch: ${this.faults.join("; ")}`);
    const seen = new Map(this.events.map((event) => [event.modRevision, event]));
    for (const { key, value, revision } of acknowledged) {
      if (key < this.#key || key >= this.#rangeEnd || revision <= this.#compacted) continue;
      const event = seen.get(revision);
      if (event?.key !== key || event.value !== value) {
        throw new Error(`watch: ${key}=${value} at ${revision} was not seen`);
      }
    }
  }
}
