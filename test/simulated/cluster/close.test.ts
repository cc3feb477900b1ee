import assert from "node:assert/strict";
import { test } from "node:test";
import type { EtcdError } from "#errors";
import { emptyPutRequest } from "#wire";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterMember } from "./node.ts";

/** Sends one request of each kind, and records every response in `answers` under its name. */
function askEverything(
  member: ClusterMember,
  target: bigint,
  answers: Map<string, string[]>,
): void {
  const waiterOf = (name: string) => {
    const lines: string[] = [];
    answers.set(name, lines);
    return {
      done: () => void lines.push("done"),
      refused: (error: EtcdError) => void lines.push(error.id),
    };
  };
  const put = { ...emptyPutRequest(), key: "k", value: Buffer.from("v") };
  member.propose({ kind: "put", put }, waiterOf("put"));
  member.readIndex(waiterOf("read"));
  member.cluster.add(["http://new:2380"], true, waiterOf("add"));
  member.cluster.update(target, ["http://other:2380"], waiterOf("update"));
  member.cluster.remove(member.id, waiterOf("remove itself"));
  member.cluster.promote(target, waiterOf("promote"));
  member.cluster.moveLeader(target, waiterOf("move"));
  member.leases.keepAlive(7n, waiterOf("renew"));
  member.leases.times(7n, true, waiterOf("times"));
}

for (const part of ["leader", "follower"] as const) {
  // Regression: a membership change requested during shutdown got no response. It was registered
  // after pending requests had been failed, and its timeout timer was already stopped.
  test(`close: a ${part} without a quorum has requests of every kind → each gets exactly one response`, async () => {
    const cluster = await SimulatedCluster.start({ seed: 301, size: 3 });
    const leader = await cluster.untilLeader();
    await cluster.run(6_000);
    const [follower] = cluster.followers();
    assert.ok(follower !== undefined);
    const node = part === "leader" ? leader : follower;
    const other = part === "leader" ? follower : leader;
    const rest = cluster.nodes.filter((each) => each !== node).map(({ host }) => host);
    cluster.network.partition([[node.host], rest]);
    const before = new Map<string, string[]>();
    const after = new Map<string, string[]>();
    const member = node.running;
    askEverything(member, other.id, before);
    const closed = member.close();
    assert.equal(member.close(), closed, "asked twice, it is closed once");
    await cluster.settled(closed, 10_000);
    askEverything(member, other.id, after);
    await cluster.run(1_000);
    for (const [when, answers] of [
      ["before", before],
      ["after", after],
    ] as const) {
      for (const [name, lines] of answers) {
        assert.equal(lines.length, 1, `${name}, asked ${when} the stop: ${lines}`);
        // A leader renews leases locally for as long as it may assume that it still leads.
        const needsQuorum = name !== "renew" || part === "follower" || when === "after";
        if (needsQuorum) assert.notEqual(lines[0], "done", `${name} needs a quorum`);
      }
    }
    await cluster.close();
  });
}

test("close: a follower with a quorum → earlier requests complete successfully", async () => {
  const cluster = await SimulatedCluster.start({ seed: 302, size: 3 });
  await cluster.untilLeader();
  const [follower] = cluster.followers();
  assert.ok(follower !== undefined);
  const answers = [cluster.putOn(follower, "a", "1"), cluster.getOn(follower, "a")];
  const closed = follower.running.close();
  await cluster.settled(Promise.all(answers));
  await cluster.settled(closed);
  assert.equal(await cluster.get("a"), "1");
  await cluster.close();
});
