import assert from "node:assert/strict";
import { test } from "node:test";
import { chooseSuccessor, othersNeeded, restartRank, type SuccessorFacts } from "./member-rules.ts";

test("othersNeeded: a removal shrinks the quorum, and a stop does not", () => {
  const needed = (change: "stop" | "remove") =>
    [2, 3, 4, 5].map((voters) => othersNeeded(voters, change));
  assert.deepEqual(needed("stop"), [2, 2, 3, 3]);
  assert.deepEqual(needed("remove"), [1, 2, 2, 3]);
});

test("restartRank: those without a vote, then followers, then the leader", () => {
  const follower = restartRank({ isVoter: true, isLeader: false });
  assert.ok(restartRank({ isVoter: false, isLeader: false }) < follower);
  assert.ok(restartRank({ isVoter: true, isLeader: true }) > follower);
});

test("chooseSuccessor: each rule outweighs those after it", () => {
  const bestFirst: SuccessorFacts[] = [
    { priority: 2, lag: 5 },
    { priority: 2, lag: 9 },
    { priority: undefined },
    { priority: 9, isRestartDue: true },
    { priority: 0 },
    { priority: 9, isLeaving: true },
  ];
  for (const [at, best] of bestFirst.entries()) {
    const candidates = bestFirst.slice(at).reverse();
    assert.equal(
      chooseSuccessor(candidates, (facts) => facts),
      best,
    );
  }
});

test("chooseSuccessor: equal candidates → the first; none → undefined", () => {
  const factsOf = () => ({ priority: 1 });
  assert.equal(chooseSuccessor(["b", "a"], factsOf), "b");
  assert.equal(chooseSuccessor([], factsOf), undefined);
});
