import assert from "node:assert/strict";
import { test } from "node:test";
import { WaitResponse } from "./wait-response.ts";

function opened(isStream: boolean) {
  const client = { indexes: [] as number[], ends: 0 };
  const queued: (() => void)[] = [];
  const response = new WaitResponse(
    isStream,
    (run) => queued.push(run),
    () => {},
  );
  response.open({
    ...{ onDrain: undefined, onClose: undefined, onMessage: undefined },
    ...{ pause() {}, resume() {}, abort() {} },
    write: (text) => client.indexes.push(JSON.parse(text).node.modifiedIndex) > 0,
    end: () => void (client.ends += 1),
  });
  const deliver = (index: number): boolean => {
    const indexes = { createdIndex: index, modifiedIndex: index };
    const node = { key: "/k", value: "v", expiresAtMs: 0, depth: 1, ...indexes };
    const change = { action: "set", key: "/k", prevNode: undefined, isRefresh: false } as const;
    return response.deliver({ event: { ...change, index, node }, atMs: 0 });
  };
  return { response, client, deliver, turn: () => queued.splice(0).forEach((run) => run()) };
}

test("WaitResponse: an event is written in the client's turn, or before the response is ended", () => {
  const [waiting, ended] = [opened(false), opened(true)];
  for (const { deliver } of [waiting, ended]) deliver(7);
  assert.deepEqual(waiting.client, { indexes: [], ends: 0 });
  ended.response.end();
  for (const { turn, client } of [waiting, ended]) {
    turn();
    assert.deepEqual(client, { indexes: [7], ends: 1 });
  }
});

test("WaitResponse: more events at once than the backlog holds → a client that reads gets all", () => {
  const { client, deliver, turn } = opened(true);
  const indexes = Array.from({ length: 2_500 }, (_, at) => at + 1);
  assert.ok(indexes.every(deliver));
  turn();
  assert.deepEqual(client, { indexes, ends: 0 });
});
