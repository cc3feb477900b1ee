/** What a row's client does: a steady load, watches, a lease, a held lock and an awaited one. */
import { setTimeout as sleep } from "node:timers/promises";
import { errorText } from "#base";
import { poll } from "../../../test/support/harness/process.ts";
import type { Lab, LabMember } from "../lab.ts";
import { type Client, DEADLINE_MS } from "../libraries/client.ts";
import { compactAll } from "./compaction.ts";
import type { Requests } from "./verdict.ts";

/** Shorter than a fault, so only renewals keep the lease and the held lock. */
export const TTL_SECONDS = 8;
/** Longer than any run, so the waiter depends only on its watch or call. */
const WAITER_TTL_SECONDS = 86_400;
const SPACING_MS = 40;
const DELIVERY_MS_MAX = 10_000;
const REQUEST_MS_MAX = 3 * DEADLINE_MS;
const LOCK = "election/held";
const QUEUE = "election/awaited";

/** A library can queue a request, give each attempt a new deadline, or hang. */
function limited(request: Promise<unknown>): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(
      () => reject(new Error("the library has not returned")),
      REQUEST_MS_MAX,
    );
    void request.finally(() => clearTimeout(timer)).then(resolve, reject);
  });
}

export class Application {
  readonly lost: Record<string, string> = {};
  readonly #lab: Lab;
  readonly #client: Client;
  readonly #watches: { name: string; key: string; values: Set<string> }[] = [];
  readonly #acknowledged: string[] = [];
  readonly #held = new Set<string>();
  #count = 0;
  #lastEventMs = 0;
  #gapMs = 0;

  constructor(lab: Lab, client: Client) {
    this.#lab = lab;
    this.#client = client;
  }

  /** `idle` is a second client, which only watches. `member` serves the operator. */
  async open(idle: Client | undefined, member: LabMember): Promise<void> {
    const { lease, lock } = this.#client;
    await this.#watch("old watch", this.#client, "old");
    await compactAll(this.#lab, member);
    await this.#watch("busy watch", this.#client, "busy");
    await this.#watch("quiet watch", this.#client, "quiet");
    if (idle !== undefined) {
      await this.#watch("idle client's watch", idle, "quiet");
      await limited(idle.get("quiet"));
    }
    if (lease === undefined || lock === undefined) return;
    await this.#lab.ctl(member, `put ${QUEUE}/0 operator`);
    this.#keep(
      "lease",
      lease("leased", TTL_SECONDS, () => this.#held.add("lease")),
    );
    this.#keep(
      "lock",
      lock(LOCK, TTL_SECONDS, () => this.#held.add("lock")),
    );
    this.#keep(
      "waiter",
      lock(QUEUE, WAITER_TTL_SECONDS, () => this.#held.add("waiter")),
    );
    await poll("the lease and the lock are held", () => this.#held.size === 2);
    await poll("the waiter queues", async () => (await this.#countKeys(member, QUEUE)) === 2);
  }

  /** Sends puts and gets at fixed times until the result is called. */
  startLoad(): () => Promise<Requests> {
    const failures: Record<string, number> = {};
    const times: number[] = [];
    const send = async (number: number): Promise<void> => {
      const sentMs = performance.now();
      try {
        if (number % 2 === 0) await limited(this.#client.get("busy"));
        else {
          await limited(this.#client.put("busy", String(number)));
          this.#acknowledged.push(String(number));
        }
        times.push(Math.round(performance.now() - sentMs));
      } catch (error) {
        this.#lab.note(`request ${number} failed: ${errorText(error)}`);
        const text = errorText(error)
          .replaceAll(/\d+\.\d[\d.]*(:\d+)?/g, "N")
          .slice(0, 140);
        failures[text] = (failures[text] ?? 0) + 1;
      }
    };
    const calls: Promise<void>[] = [];
    const startMs = performance.now();
    const timer = setInterval(() => {
      while (calls.length < (performance.now() - startMs) / SPACING_MS)
        calls.push(send(this.#count++));
    }, SPACING_MS / 2);
    this.#lab.after(() => clearInterval(timer));
    return async () => {
      clearInterval(timer);
      await Promise.all(calls);
      const medianMs = times.toSorted((a, b) => a - b)[times.length >> 1] ?? 0;
      return { sent: calls.length, failures, medianMs };
    };
  }

  /** The busy watch's longest silence since the last call. */
  takeWatchGapMs(): number {
    this.#endGap();
    const gapMs = Math.round(this.#gapMs);
    this.#gapMs = 0;
    return gapMs;
  }

  /** Waits until all members are healthy and the client can write. */
  async recover(): Promise<void> {
    await this.#lab.healthy().catch((error: unknown) => this.#lose("member", error));
    await this.#putUntilDone(["old", "quiet"], "healed").catch((error: unknown) =>
      this.#lose("connection", error),
    );
  }

  /** Finds the losses that no library has reported. The load must have ended. */
  async verify(member: LabMember): Promise<void> {
    const checks = this.#watches.map(({ name, key, values }) => {
      const expected = key === "busy" ? this.#acknowledged : ["healed"];
      return this.#expect(name, "an event for every put", () =>
        expected.every((value) => values.has(value)),
      );
    });
    if (this.#client.lock !== undefined) {
      for (const [name, key] of Object.entries({ lease: "leased", lock: LOCK })) {
        if ((await this.#countKeys(member, key)) === 0) this.#lose(name, "its key is gone");
      }
      if (this.#held.has("waiter")) this.#lose("mutual exclusion", "the waiter got a held lock");
      await this.#lab.ctl(member, `del ${QUEUE}/0`);
      await this.#expect("waiter", "the released lock", () => this.#held.has("waiter"));
    }
    await Promise.all(checks);
  }

  /** Resolves once it has had an event. */
  async #watch(name: string, client: Client, key: string): Promise<void> {
    const values = new Set<string>();
    this.#watches.push({ name, key, values });
    let last = 0;
    const watching = client.watch(key, (revision, value) => {
      if (revision <= last)
        this.#lose(`order of the ${name}`, `revision ${revision} followed ${last}`);
      last = revision;
      values.add(value);
      if (key === "busy") this.#endGap();
    });
    this.#keep(name, watching);
    await poll(`the ${name} gets an event`, async () => {
      await this.#putUntilDone([key], "first");
      return values.size > 0 || name in this.lost;
    });
  }

  #endGap(): void {
    this.#gapMs = Math.max(this.#gapMs, performance.now() - this.#lastEventMs);
    this.#lastEventMs = performance.now();
  }

  #putUntilDone(keys: readonly string[], value: string): Promise<void> {
    return poll("a put succeeds", async () => {
      try {
        for (const key of keys) await limited(this.#client.put(key, value));
        return true;
      } catch (error) {
        this.#lab.note(`the put of "${value}" failed: ${errorText(error)}`);
        return await sleep(100, false);
      }
    });
  }

  async #countKeys(member: LabMember, prefix: string): Promise<number> {
    const json = await this.#lab.ctl(member, `get --prefix ${prefix} -w json`);
    return (JSON.parse(json) as { count?: number }).count ?? 0;
  }

  #expect(name: string, what: string, isDone: () => boolean): Promise<void> {
    const waiting = poll(what, () => name in this.lost || isDone(), DELIVERY_MS_MAX);
    return waiting.catch((error: unknown) => this.#lose(name, error));
  }

  #keep(name: string, lasting: Promise<unknown>): void {
    lasting.catch((error: unknown) => this.#lose(name, error));
  }

  #lose(name: string, reason: unknown): void {
    if (this.#lab.isDisposed || name in this.lost) return;
    this.lost[name] = errorText(reason);
    this.#lab.note(`lost the ${name}: ${this.lost[name]}`);
  }
}
