/** Seeded random JSON requests, locks and elections among them, to real etcd and to Holdfast. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { Prng } from "#base";
import { etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import {
  base64,
  fetchJson,
  gateway,
  type Json,
  openLines,
} from "../../support/harness/http-api.ts";
import { randomRuns } from "../../support/harness/long-suite.ts";
import { numberFromEnv, start } from "../../support/harness/process.ts";

const REQUESTS = numberFromEnv("GATEWAY_REQUESTS", randomRuns(600, 10_000));
const SEED = numberFromEnv("SEED", 1);
const LEASES = ["11", "12", "7587848875341262341"];
/** Fields whose values differ between servers, so only their presence is compared. */
const VOLATILE = new Set(["cluster_id", "member_id", "raft_term", "TTL"]);

async function startBoth(t: TestContext, series: "3.4" | "3.7"): Promise<string[]> {
  const theirs = await start("etcd", { series, flags: ["--unsafe-no-fsync"] });
  t.after(() => theirs.dispose());
  // etcd allows all origins by default.
  const ours = await start("holdfast", {
    flags: ["--compat", series, "--unsafe-no-fsync", "--cors=*"],
  });
  t.after(() => ours.dispose());
  return [theirs.url, ours.url];
}

function comparable(json: Json): Json {
  return JSON.parse(JSON.stringify(json), (name, value) => (VOLATILE.has(name) ? true : value));
}

class Requests {
  readonly #prng = new Prng(SEED);
  revision = 1;
  /** The leader key that the last successful campaign returned. */
  leader: Json;

  #some(fields: Record<string, Json>): Json {
    const camelCase = (name: string) => name.replace(/_(.)/g, (_, c: string) => c.toUpperCase());
    const chosen = Object.entries(fields).filter(() => this.#prng.chance(0.3));
    return Object.fromEntries(
      chosen.map(([name, value]) => [this.#prng.chance(0.3) ? camelCase(name) : name, value]),
    );
  }

  #key(): string {
    return this.#prng.pick([...["a", "b", "c", "é"].map(base64), "-_8", "+/8=", "YQ", ""]);
  }

  #number(): number | string {
    const value = Math.max(0, this.revision - this.#prng.pick([-1, 0, 1, 3, 50]));
    return this.#prng.chance(0.5) ? value : String(value);
  }

  #range(): Json {
    const prng = this.#prng;
    const sort = prng.pick([
      {},
      {},
      { sort_order: "DESCEND" },
      { sort_order: 1, sort_target: "MOD" },
    ]);
    const more = { limit: 2, revision: this.#number(), count_only: true, serializable: true };
    const odd = { min_mod_revision: this.#number(), unknown: [{}], keys_only: null };
    return {
      key: this.#key(),
      range_end: prng.pick(["", "AA==", base64("c")]),
      ...sort,
      ...this.#some({ ...more, ...odd }),
    };
  }

  #put(): Json {
    const value = this.#prng.bytes(this.#prng.pick([0, 1, 50])).toString("base64");
    return {
      key: this.#key(),
      value,
      ...this.#some({ prev_kv: true, lease: this.#prng.pick(LEASES) }),
    };
  }

  #txn(depth: number): Json {
    const prng = this.#prng;
    const compare = prng.pick([
      { target: "CREATE", create_revision: 0 },
      { target: "MOD", result: "LESS", modRevision: this.#number() },
      { target: 3, result: "NOT_EQUAL", value: "" },
      { version: "1" },
    ]);
    const operation = (): Json =>
      prng.pick([
        () => ({ request_range: this.#range() }),
        () => ({ requestPut: this.#put() }),
        () => ({ request_delete_range: { key: this.#key(), prev_kv: true } }),
        () => (depth < 2 ? { request_txn: this.#txn(depth + 1) } : {}),
      ])();
    return {
      compare: [{ key: this.#key(), ...compare }],
      success: [operation()],
      failure: [operation()],
    };
  }

  next(): [string, Json] {
    const prng = this.#prng;
    const ID = prng.pick(LEASES);
    // Each lease uses its own lock and election name, so that no request blocks.
    const name = base64(`name${ID}`);
    const value = base64(prng.pick(["x", "y"]));
    const leader = prng.chance(0.9) ? this.leader : undefined;
    return prng.pick<() => [string, Json]>([
      () => ["kv/put", this.#put()],
      () => ["kv/put", this.#put()],
      () => ["kv/range", this.#range()],
      () => ["kv/range", this.#range()],
      () => ["kv/txn", this.#txn(0)],
      () => ["kv/txn", this.#txn(0)],
      () => [
        "kv/deleterange",
        { key: this.#key(), ...this.#some({ range_end: base64("d"), prev_kv: true }) },
      ],
      () => ["kv/compaction", { revision: Math.max(1, this.revision - 30) }],
      () => ["lease/grant", `{"ID":${ID},"TTL":3600}`],
      () => ["lease/grant", { ID, TTL: "3600" }],
      () => [prng.pick(["lease/revoke", "kv/lease/revoke"]), { ID }],
      () => [prng.pick(["lease/timetolive", "kv/lease/timetolive"]), { ID }],
      () => ["lease/keepalive", { ID }],
      () => ["lock/lock", { name, lease: ID }],
      () => [
        "lock/unlock",
        { key: prng.pick([base64(`name${ID}/${BigInt(ID).toString(16)}`), ""]) },
      ],
      () => ["election/campaign", { name, lease: ID, value }],
      () => ["election/leader", { name }],
      () => ["election/proclaim", { leader, value }],
      () => ["election/resign", { leader }],
      () => [prng.pick(["maintenance/alarm", "maintenance/defragment", "auth/status"]), ""],
    ])();
  }
}

/**
 * A Lock or Campaign that finds its key in place writes it again in Holdfast, and not in etcd
 * (docs/compatibility.md). This makes the same write in etcd, so that all else can be compared.
 */
async function adoptKey(url: string, { lease, value }: Json): Promise<void> {
  const key = base64(`name${lease}/${BigInt(lease).toString(16)}`);
  const put = { key, lease, value, ignore_value: value === undefined };
  const exists = { key, target: "CREATE", result: "GREATER", create_revision: 0 };
  const txn = { compare: [exists], success: [{ request_put: put }] };
  assert.equal((await gateway(url, "kv/txn", txn)).status, 200);
}

const { skip } = etcdBinaries("3.7");

test("gateway: random requests get etcd 3.7's status and JSON (GW-01, GW-03, GW-07, GW-12)", {
  skip,
}, async (t) => {
  const urls = await startBoth(t, "3.7");
  const requests = new Requests();
  const succeeded = new Set<string>();
  for (let count = 0; count < REQUESTS; count += 1) {
    const [path, body] = requests.next();
    if (path === "lock/lock" || path === "election/campaign") await adoptKey(urls[0] ?? "", body);
    const answers = await Promise.all(urls.map((url) => gateway(url, path, body)));
    const [theirs, ours] = answers.map(({ status, body }) => comparable({ status, body }));
    assert.deepEqual(ours, theirs, `request ${count}: ${path} ${JSON.stringify(body)}`);
    if (theirs.status === 200) succeeded.add(path);
    requests.revision = Math.max(requests.revision, Number(theirs.body.header?.revision ?? 0));
    requests.leader = theirs.body.leader ?? requests.leader;
  }
  for (const path of ["lock/lock", "election/proclaim", "election/leader", "kv/txn"]) {
    assert.ok(succeeded.has(path), `${path} never succeeded`);
  }
});

test("gateway: malformed requests and streams behave as in etcd 3.7 (GW-02, GW-13, GW-17)", {
  skip,
}, async (t) => {
  const urls = await startBoth(t, "3.7");
  const bodies = [
    ...["{", "[]", "null", '{"key":1}', '{"key":"!"}', '{"key":"YQ="}', '{"key":"YQ=="} trailing'],
    ...[
      '"limit":1.5',
      '"limit":"1e1"',
      '"limit":" 1"',
      '"limit":"9223372036854775808"',
      '"limit":""',
    ].map(withKey),
    ...['"sort_order":"UP"', '"sort_order":9', '"sort_order":true', '"keys_only":"true"'].map(
      withKey,
    ),
  ];
  const [theirs, ours] = await Promise.all(
    urls.map(async (url) => {
      const seen: Json[] = [];
      for (const body of bodies) {
        const answer = await gateway(url, "kv/range", body);
        seen.push([body, answer.status, answer.body.code]);
      }
      for (const [method, path] of [
        ["GET", "v3/kv/range"],
        ["POST", "v3/nothing"],
        ["POST", "v3beta/kv/put"],
        ["OPTIONS", "v3/kv/put"],
      ]) {
        const { status, body, headers } = await fetchJson(`${url}/${path}`, {
          method: method as string,
        });
        seen.push([
          path,
          status,
          body,
          [...headers].filter(([name]) => name.startsWith("access-")),
        ]);
      }
      const create = { key: base64("w"), prev_kv: true, filters: ["NODELETE"], watch_id: 5 };
      const watch = await openLines(`${url}/v3/watch`, JSON.stringify({ create_request: create }));
      seen.push(await watch.next());
      const name = base64("e");
      await gateway(url, "lease/grant", { ID: 1, TTL: 600 });
      const { leader } = (await gateway(url, "election/campaign", { name, lease: 1 })).body;
      const observer = await openLines(`${url}/v3/election/observe`, JSON.stringify({ name }));
      seen.push(await observer.next());
      for (const value of ["MQ==", "Mg=="]) {
        await gateway(url, "kv/deleterange", { key: base64("w") });
        await gateway(url, "kv/put", { key: base64("w"), value });
        seen.push(await watch.next());
        await gateway(url, "election/proclaim", { leader, value });
        seen.push(await observer.next());
      }
      watch.close();
      observer.close();
      for (const path of ["cluster/member/list", "maintenance/status", "maintenance/hashkv"]) {
        seen.push([path, Object.keys((await gateway(url, path)).body)]);
      }
      return comparable(seen);
    }),
  );
  assert.deepEqual(ours, theirs);
});

function withKey(field: string): string {
  return `{"key":"YQ==",${field}}`;
}

test("gateway: with --compat 3.4, errors have the older format", {
  skip: etcdBinaries("3.4").skip,
}, async (t) => {
  const [theirs, ours] = await Promise.all(
    (await startBoth(t, "3.4")).map(async (url) => [
      (await gateway(url, "kv/put", {})).body,
      (await gateway(url, "nothing")).body,
      (await fetchJson(`${url}/v3/kv/put`)).status,
    ]),
  );
  assert.deepEqual(ours, theirs);
});
