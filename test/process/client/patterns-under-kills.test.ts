/**
 * All patterns at once on three real members whose leader is killed, checked by test/support/model.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type Client, ClientError, connect, type Hold, op, OutcomeUnknownError } from "#client";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { randomRuns } from "../../support/harness/long-suite.ts";
import { hasEtcd, poll } from "../../support/harness/process.ts";
import { type HistoryEvent, kv, type Outcome, Recorder } from "../../support/model/history.ts";
import { explain } from "../../support/model/linearizable.ts";
import { type Hold as Period, lockProblems } from "../../support/model/lock-checks.ts";

const KILLS = randomRuns(2, 40);
const KEYS = ["u/a", "u/b"] as const;
const PATTERNS = ["update", "increment", "expire", "lock", "lead"] as const;

/** What the clients did and saw. */
class Load {
  readonly recorder = new Recorder(() => performance.now());
  readonly done = { update: 0, increment: 0, expire: 0, lock: 0, lead: 0 };
  readonly unknown = { ...this.done };
  readonly failed = { ...this.done };
  readonly sums: number[] = [];
  readonly periods: (Period & { token: number })[] = [];
  /** The tokens of the fenced writes that succeeded, by revision. */
  readonly fenced: { revision: number; token: number }[] = [];
  readonly views: { revision: number; values: (string | undefined)[] }[] = [];
  readonly stop = new AbortController();
  /** Holds the clients back, so that they do not starve a starting member on a busy machine. */
  gate = Promise.resolve();
  #writes = 0;

  async run(client: Client, name: string): Promise<void> {
    const repeat = async (pattern: (typeof PATTERNS)[number]): Promise<void> => {
      for (; !this.stop.signal.aborted; await sleep(5)) {
        await this.gate;
        try {
          await this[pattern](client, name);
          this.done[pattern] += 1;
        } catch (error) {
          if (!(error instanceof ClientError)) throw error;
          this.failed[pattern] += 1;
          if (error instanceof OutcomeUnknownError) this.unknown[pattern] += 1;
        }
      }
    };
    await Promise.all(PATTERNS.map(repeat));
  }

  /** Each run of the function is a call, and one that was run again must have had no effect. */
  async update(client: Client, name: string): Promise<void> {
    let end = (_: Outcome): void => undefined;
    try {
      const { revision } = await client.kv.update(KEYS, (values) => {
        end({ kind: "refused", error: "conflict" });
        const value = `${name}-${(this.#writes += 1)}`;
        const call = this.recorder.call(name, "any", {
          ...kv(KEYS.map((key) => ({ kind: "put", key, value, lease: "0" }))),
          compares: KEYS.map((key, at) =>
            values[at] === undefined
              ? { target: "version", key, value: 0 }
              : { target: "value", key, value: String(values[at]) },
          ),
        });
        end = (outcome) => this.recorder.returned(call, outcome);
        return [value, value];
      });
      const results = KEYS.map(() => ({ kind: "put", previous: undefined }) as const);
      end({ kind: "ok", response: { revision, isSuccess: true, results, ttlSeconds: 0 } });
    } catch (error) {
      end({
        kind: error instanceof OutcomeUnknownError ? "unknown" : "refused",
        error: `${error}`,
      });
      throw error;
    }
  }

  async increment(client: Client): Promise<void> {
    this.sums.push(await client.kv.increment("counter"));
  }

  async expire(client: Client): Promise<void> {
    await client.kv.put("expiring", "", { ttlSeconds: 3_600 });
  }

  async lock(client: Client, name: string): Promise<void> {
    const work = async (hold: Hold) => {
      using _ = this.#period("lock", name, hold);
      const txn = client.kv.txn().if(hold.fence).andThen(op.put("fenced", ""));
      const { succeeded, header } = await txn.commit({ signal: hold.signal });
      if (succeeded) this.fenced.push({ revision: header.revision, token: hold.token });
    };
    await client.withLock("lock", work, { ttlSeconds: 3, signal: this.stop.signal });
  }

  async lead(client: Client, name: string): Promise<void> {
    const work = async (hold: Hold) => {
      using _ = this.#period("election", name, hold);
      await sleep(100, undefined, { signal: hold.signal });
    };
    await client.election("election").lead(name, work, { ttlSeconds: 3, signal: this.stop.signal });
  }

  /** A holder believes in its lock until it ends, or last found its signal not aborted. */
  #period(name: string, client: string, { signal, token }: Hold): Disposable {
    const period = { name, client, token, fromMs: performance.now(), untilMs: performance.now() };
    this.periods.push(period);
    const believe = (): void => {
      const nowMs = performance.now();
      if (!signal.aborted) period.untilMs = nowMs;
    };
    const timer = setInterval(believe, 5);
    return {
      [Symbol.dispose]: () => {
        believe();
        clearInterval(timer);
      },
    };
  }

  async progress(): Promise<void> {
    const from = { ...this.done };
    await poll(
      "all patterns go on",
      () => PATTERNS.every((p) => this.done[p] > from[p] + 2),
      90_000,
    );
  }
}

/** The changes of `KEYS` in each revision. The first is 2. */
async function chronicleOf(client: Client, endRevision: number) {
  const chronicle = new Map<number, HistoryEvent[]>();
  for await (const { events } of client.watch("", { prefix: true, startRevision: 1 })) {
    for (const { type, kv: read } of events) {
      const pair = { ...read, key: `${read.key}`, value: `${read.value}`, lease: `${read.lease}` };
      const earlier = chronicle.get(pair.modRevision) ?? [];
      if (pair.key.startsWith("u/")) earlier.push({ type, pair });
      if (pair.modRevision <= endRevision) chronicle.set(pair.modRevision, earlier);
    }
    if (chronicle.has(endRevision)) break;
  }
  return chronicle;
}

function assertGrows(tokens: readonly number[]): void {
  assert.deepEqual(
    tokens,
    [...new Set(tokens)].sort((a, b) => a - b),
  );
}

for (const kind of ["holdfast", "etcd"] as const) {
  const skip = kind === "etcd" && !hasEtcd() && "etcd is not installed";
  test(`${kind}: the patterns keep their guarantees while leaders are killed`, {
    skip,
  }, async (t) => {
    const cluster = await ProcessCluster.start(kind, { members: 3 });
    const open = () => connect({ endpoints: cluster.addresses, timeoutMs: 3_000 });
    const clients = [open(), open(), open()];
    const load = new Load();
    t.after(async () => {
      load.stop.abort();
      for (const client of clients) client.close();
      await cluster.dispose();
    });
    using checker = connect({ endpoints: cluster.addresses, timeoutMs: 60_000 });
    const map = await checker.liveMap("u/");
    const viewing = (async () => {
      for await (const _ of map) {
        load.views.push({
          revision: map.revision,
          values: KEYS.map((key) => map.get(key)?.toString()),
        });
      }
    })();
    const running = Promise.all(clients.map((client, at) => load.run(client, `c${at}`)));
    for (let kills = 0; kills < KILLS; kills += 1) {
      await load.progress();
      const leader = await cluster.leader();
      await leader.kill();
      await cluster.leader();
      await (load.gate = leader.start(180_000));
    }
    await load.progress();
    load.stop.abort();
    await running;
    t.diagnostic(JSON.stringify({ done: load.done, unknown: load.unknown }));

    await load.update(checker, "checker");
    const { header, kvs } = await checker.kv.get("counter");
    const { calls } = load.recorder;
    const endRevision = header.revision;
    const chronicle = await chronicleOf(checker, endRevision);
    const record = { calls, watches: [], chronicle, endRevision, hasOtherWriters: true };
    const { problems, replay } = explain(record);
    assert.deepEqual([...problems, ...lockProblems(load.periods)], []);

    const unconfirmed = Number(String(kvs[0]?.value)) - load.sums.length;
    assert.equal(new Set(load.sums).size, load.sums.length);
    assert.ok(unconfirmed >= 0 && unconfirmed <= load.unknown.increment, `${unconfirmed} extra`);

    for (const name of ["lock", "election"]) {
      assertGrows(load.periods.filter((one) => one.name === name).map(({ token }) => token));
    }
    assertGrows(load.fenced.toSorted((a, b) => a.revision - b.revision).map(({ token }) => token));

    await poll("the map catches up", () => map.revision === replay.get("u/a")?.modRevision);
    map.close();
    await viewing;
    for (const { revision, values } of load.views) {
      assert.deepEqual(
        values,
        KEYS.map((key) => replay.get(key, revision)?.value),
      );
    }

    // A put that fails can leave one lease until its TTL ends. Those of the locks end soon.
    await poll("the leases of successful puts are gone", async () => {
      return (await checker.lease.leases()).leases.length <= 1 + load.failed.expire;
    });
    assert.ok((await checker.kv.get("expiring")).kvs[0]?.lease);
  });
}
