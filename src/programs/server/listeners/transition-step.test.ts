import assert from "node:assert/strict";
import { test } from "node:test";
import { type TransitionState, transitionStep } from "./transition-step.ts";

function statesOf(movesFrom: "plain" | undefined, more: Partial<TransitionState> = {}): string[] {
  const config = { name: "m1", clientTls: { movesFrom }, peerTls: { movesFrom } };
  return transitionStep({
    config: config as TransitionState["config"],
    peers: [{ name: "m2", peerUrls: ["http://m2:2380"] }],
    dialled: new Map([["m2:2380", true]]),
    hasStandbys: false,
    oldClients: [],
    ...more,
  }).map(({ state }) => state);
}

test("transitionStep: names the hosts first, then the clients, then the last restart", () => {
  const oldClients = ["192.0.2.1"];
  const dialled = new Map([["m2:2380", false]]);
  assert.deepEqual(statesOf("plain", { dialled, oldClients }), ["tls-transition-hosts"]);
  assert.deepEqual(statesOf("plain", { oldClients }), ["tls-transition-clients"]);
  assert.deepEqual(statesOf("plain"), ["tls-transition-done"]);
  assert.deepEqual(statesOf(undefined, { dialled, oldClients }), []);
});
