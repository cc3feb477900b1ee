/** Shows that the checks on a real cluster can fail, by provoking each of them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { UNDER_TEST } from "../../support/harness/process.ts";
import { kv } from "../../support/model/history.ts";
import { Scenario } from "./scenario.ts";

const ALL = { key: Buffer.from("a"), rangeEnd: Buffer.from("z") };

test("Scenario: unrecorded writes, impossible responses and unexpected errors → each is reported", async () => {
  const scenario = new Scenario(await ProcessCluster.start(UNDER_TEST, { members: 3 }));
  try {
    await scenario.warm();
    await scenario.rest();
    assert.deepEqual(scenario.strangeRefusals(), []);
    assert.deepEqual(await scenario.verdict({ haveLeasesEnded: false }), []);

    const { client } = scenario.cluster.member(1);
    const { kvs } = await client.must(METHODS.range, ALL);
    const [first] = kvs;
    assert.ok(first !== undefined, "the load wrote too little");
    const key = first.key.toString();
    const { recorder } = scenario.traffic.side;

    // A recorded write of unknown outcome is accepted.
    recorder.call("late", "m2", kv([{ kind: "put", key, value: "another", lease: "0" }]));
    await client.must(METHODS.put, { key: first.key, value: Buffer.from("another") });
    assert.deepEqual(await scenario.verdict({ haveLeasesEnded: false }), []);

    // Regression: the checks failed wrongly when a lease ended, and its key was deleted, between
    // reading the merged history and reading the watches.
    for (let round = 0; round < 10; round += 1) {
      const { id } = await client.must(METHODS.leaseGrant, { ttl: 60n });
      const put = { kind: "put", key: `leased/${round}`, value: "x", lease: String(id) } as const;
      recorder.call("late", "m2", kv([put]));
      await client.must(METHODS.put, {
        key: Buffer.from(put.key),
        value: Buffer.from("x"),
        lease: id,
      });
      const verdict = scenario.verdict({ haveLeasesEnded: false });
      await client.must(METHODS.leaseRevoke, { id });
      assert.deepEqual(await verdict, [], `round ${round}`);
    }

    // An unrecorded write is reported.
    await client.must(METHODS.put, { key: first.key, value: Buffer.from("a third") });
    const found = await scenario.verdict({ haveLeasesEnded: false });
    assert.match(found[0]?.text ?? "", /=a third, which nobody asked for/);

    // A response with a revision that no member has, and then an unexpected error.
    const lost = kv([{ kind: "put", key: "lost", value: "x", lease: "0" }]);
    const call = recorder.call("told", "m2", lost);
    const results = [{ kind: "put", previous: undefined }] as const;
    const response = { revision: 1_000_000, isSuccess: true, results, ttlSeconds: 0 };
    recorder.returned(call, { kind: "ok", response });
    assert.equal((await scenario.verdict({ haveLeasesEnded: false }))[0]?.check, "linearizable");
    call.outcome = { kind: "unknown", error: "3 etcdserver: something strange" };
    assert.deepEqual(scenario.strangeRefusals(), ["kv: 3 etcdserver: something strange"]);
  } finally {
    await scenario.dispose();
  }
});
