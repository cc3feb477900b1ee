/** A simulated program that uses every pattern of the client library and records the results. */
import type { Prng } from "#base";
import {
  type Client,
  ClientError,
  CompactedError,
  type Hold,
  isRefusal,
  type KeyValue,
  type LiveMap,
  LockLostError,
  OutcomeUnknownError,
  type Session,
  type Watch,
} from "#client";
import { Code } from "#errors";
import type { SimulatedProcess } from "#fakes";
import type { SimulatedCluster } from "../../cluster/harness.ts";
import type { Problem } from "../../../support/model/history.ts";
import type { FencedHold, Told } from "../../../support/model/pattern-checks.ts";

/** Longer than any run, so that only the library can remove what it has left behind. */
const LASTING_SECONDS = 3_600;
/** The session locks change their name this often, so that no later call adopts a stray key. */
const LOCK_NAME_MS = 3_000;

/** What all programs of a run have seen. */
export class Records {
  asked = 0;
  answered = 0;
  isOver = false;
  readonly problems: Problem[] = [];
  readonly updates = new Map<string, Told>();
  readonly sums: number[] = [];
  unknownIncrements = 0;
  failedPuts = 0;
  readonly holds: FencedHold[] = [];
}

export class Program {
  readonly name: string;
  readonly client: Client;
  readonly process: SimulatedProcess;
  map: LiveMap | undefined = undefined;
  /** The version of the log that its watch has reached. */
  watchedVersion = 0;
  isLeading = false;
  readonly #cluster: SimulatedCluster;
  readonly #prng: Prng;
  readonly #records: Records;
  readonly #shutdown = new AbortController();
  readonly #restMaxMs: number;
  #session: Session | undefined = undefined;

  constructor(
    parts: Pick<Program, "name" | "client" | "process">,
    run: { cluster: SimulatedCluster; prng: Prng; records: Records },
  ) {
    this.name = parts.name;
    this.client = parts.client;
    this.process = parts.process;
    this.#cluster = run.cluster;
    this.#prng = run.prng;
    this.#records = run.records;
    this.#restMaxMs = run.prng.pick([500, 2_000]);
  }

  /** Starts what runs until `close`. The cluster must be healthy. */
  async open(): Promise<void> {
    const { signal } = this.#shutdown;
    this.#session = await this.client.session({ ttlSeconds: LASTING_SECONDS });
    const map = await this.client.liveMap("map/", { signal });
    this.map = map;
    const watch = this.client.watch("log", { signal });
    await watch.created;
    const lead = this.client.election("leader").lead(this.name, (hold) => this.#lead(hold), {
      signal,
      ttlSeconds: this.#prng.pick([2, 5]),
    });
    this.#forGood("lead", lead);
    this.#forGood("a live map", this.#view(map));
    this.#forGood("a watch", this.#watch(watch));
    const leaders = this.client.election("leader").observe({ signal });
    await leaders.next();
    this.#forGood("observe", this.#observe(leaders));
  }

  /** Calls the other patterns until the run is over. */
  async work(): Promise<void> {
    const steps = [
      () => this.#append(),
      () => this.#increment(),
      () => this.#move(),
      () => this.#expire(),
      () => this.#withLock(),
      () => this.#lease(),
      () => this.#lock(this.#session as Session),
    ];
    await Promise.all(
      steps.map(async (step) => {
        while (!this.#records.isOver) {
          await step();
          await this.#rest(this.#restMaxMs);
        }
      }),
    );
  }

  close(): void {
    this.#shutdown.abort();
    this.client.close();
  }

  /** Each of these must outlast every outage, and all that is done to other users. */
  #forGood(what: string, running: Promise<void>): void {
    const ended = (how: unknown): void => {
      if (this.#shutdown.signal.aborted) return;
      this.#problem("what runs for good goes on", `${what} ended: ${String(how)}`);
    };
    running.then(ended, ended);
  }

  async #lead(hold: Hold): Promise<void> {
    this.isLeading = true;
    await this.#hold("leader", hold, Number.POSITIVE_INFINITY);
    this.isLeading = false;
  }

  /** A hold lasts until the last moment at which its signal was seen not to be aborted. */
  async #hold(name: string, { signal, token }: Omit<Hold, "fence">, steps: number): Promise<void> {
    const { nowMs } = this.#cluster;
    const period = { name, client: this.name, token, fromMs: nowMs, untilMs: nowMs };
    this.#records.holds.push(period);
    for (let left = steps; left > 0 && !signal.aborted; left -= 1) {
      period.untilMs = this.#cluster.nowMs;
      await this.#rest(200);
    }
  }

  async #view(map: LiveMap): Promise<void> {
    for await (const _ of map) {
      if (map.size <= 1) continue;
      this.#problem("a live map shows one revision", `it has ${[...map.keys()].join(" and ")}`);
    }
  }

  async #watch(first: Watch): Promise<void> {
    const { signal } = this.#shutdown;
    for (let watch = first, mayJump = false; ; mayJump = true) {
      try {
        for await (const { events } of watch) {
          for (const { kv } of events) {
            if (!mayJump && kv.version !== this.watchedVersion + 1) {
              const text = `version ${kv.version} came after ${this.watchedVersion}`;
              this.#problem("a watch has no gap or duplicate", text);
            }
            this.watchedVersion = kv.version;
            mayJump = false;
          }
        }
        return;
      } catch (error) {
        if (!(error instanceof CompactedError)) throw error;
        watch = this.client.watch("log", { signal, startRevision: error.compactRevision });
      }
    }
  }

  async #observe(leaders: AsyncIterable<KeyValue>): Promise<void> {
    let latest = 0;
    for await (const { createRevision } of leaders) {
      if (createRevision < latest) this.#problem("leaders are observed in order", `${latest}`);
      latest = createRevision;
    }
  }

  async #append(): Promise<void> {
    const { updates } = this.#records;
    const name = `u${updates.size}`;
    updates.set(name, "unknown");
    const append = (log: Buffer | undefined): string => `${String(log ?? "")} ${name}`;
    updates.set(name, await this.#call(() => this.client.kv.update("log", append, this.#limits())));
  }

  async #increment(): Promise<void> {
    const records = this.#records;
    const one = async (): Promise<void> => {
      const told = await this.#call(async () => {
        records.sums.push(await this.client.kv.increment("count", 1, this.#limits()));
      });
      if (told === "unknown") records.unknownIncrements += 1;
    };
    await Promise.all(Array.from({ length: 1 + this.#prng.below(5) }, one));
  }

  /** Moves a value between two keys, so that no revision has both. */
  async #move(): Promise<void> {
    await this.#call(() =>
      this.client.kv.update(["map/a", "map/b"], ([a]) =>
        a ? [null, this.name] : [this.name, null],
      ),
    );
  }

  async #expire(): Promise<void> {
    const put = () => this.client.kv.put("expiring", "", { ttlSeconds: LASTING_SECONDS });
    if ((await this.#call(put)) !== "applied") this.#records.failedPuts += 1;
  }

  async #withLock(): Promise<void> {
    const options = { signal: this.#limits().signal, ttlSeconds: this.#prng.pick([1, 5]) };
    const work = (hold: Hold) => this.#hold("lock", hold, 1 + this.#prng.below(5));
    await this.#call(() => this.client.withLock("lock", work, options));
  }

  /** Gives up only once, whatever the result: the library must finish that. */
  async #lock(session: Session): Promise<void> {
    const name = `queues/${Math.floor(this.#cluster.nowMs / LOCK_NAME_MS)}`;
    await this.#call(async () => {
      // Always with a limit, since a stray key would make it wait for ever.
      const options = { signal: this.#abortWithin(10_000) };
      const held = this.#prng.chance(0.5)
        ? await this.client.lock(name, session, options)
        : await this.client.election(name).campaign(session, this.name, options);
      await this.#hold(name, { signal: held.lost, token: held.revision }, 2);
      await ("unlock" in held ? held.unlock() : held.resign());
    });
  }

  /** Like `#lock`, for the two ways to give up a lease. */
  async #lease(): Promise<void> {
    const { kv, lease } = this.client;
    await this.#call(async () => {
      const session = await this.client.session({ ttlSeconds: LASTING_SECONDS });
      await this.#call(() => kv.put(`leased/${session.lease}`, "", { lease: session.lease }));
      await this.#rest(1_000);
      const { timeoutMs } = this.#limits();
      if (this.#prng.chance(0.5)) return await session.close({ timeoutMs });
      session.orphan();
      await lease.revoke(session.lease, { timeoutMs });
    });
  }

  #limits(): { timeoutMs?: number; signal?: AbortSignal } {
    const prng = this.#prng;
    return {
      ...(prng.chance(0.2) && { timeoutMs: 1 + prng.below(1_000) }),
      ...(prng.chance(0.2) && { signal: this.#abortWithin(prng.pick([20, 1_000])) }),
    };
  }

  #abortWithin(maxMs: number): AbortSignal {
    const control = new AbortController();
    this.process.after(this.#prng.below(maxMs), () => control.abort());
    return control.signal;
  }

  /** Makes one call. The program's user has every permission that it needs, all the time. */
  async #call(call: () => Promise<unknown>): Promise<Told> {
    this.#records.asked += 1;
    try {
      await call();
      this.#records.answered += 1;
      return "applied";
    } catch (error) {
      this.#cluster.note(`${this.name}: ${String(error)}`);
      const cause = error instanceof OutcomeUnknownError ? error.cause : error;
      if (!isExpected(cause)) this.#problem("a call fails only by an outage", String(error));
      return error instanceof OutcomeUnknownError ? "unknown" : "failed";
    }
  }

  #problem(check: string, text: string): void {
    this.#cluster.note(`${this.name}: ${check}: ${text}`);
    this.#records.problems.push({ check, text: `${this.name}: ${text}` });
  }

  #rest(maxMs: number): Promise<void> {
    return this.process.sleep(1 + this.#prng.below(maxMs));
  }
}

function isExpected(error: unknown): boolean {
  if (!(error instanceof ClientError)) return false;
  if (error instanceof LockLostError) return true;
  // An abort is the program's own, and names no endpoint.
  if (error.code === Code.CANCELLED) return error.endpoint === undefined;
  const outages: Code[] = [Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED, Code.ABORTED, Code.DATA_LOSS];
  // A call logs in only twice, and a token can expire on its way.
  const others = ["InvalidAuthToken", "NoSpace", "NotSupportedForLearner"] as const;
  return outages.includes(error.code) || others.some((id) => isRefusal(error, id));
}
