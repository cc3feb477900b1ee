import assert from "node:assert/strict";
import { test } from "node:test";
import { Code } from "#errors";
import { LocalCall, wholeMessages } from "./local-call.ts";
import { MethodStats } from "./method-stats.ts";
import type { Method } from "./types.ts";

const CALLER = {
  peer: { address: "127.0.0.1:1", isTls: false },
  metadata: [{ name: "token", value: "secret" }],
  deadlineMs: Number.POSITIVE_INFINITY,
};

function open(method: Method, hasCapacity = true) {
  const seen: string[] = [];
  const stats = new MethodStats("/s/m", method.kind);
  const receiver = wholeMessages(
    (message) => seen.push(message.toString()) > 0 && hasCapacity,
    (code) => seen.push(`status ${code}`),
  );
  const call = new LocalCall({ path: "/s/m", method, stats }, CALLER, receiver);
  call.start();
  return { call, seen, stats };
}

test("LocalCall: a unary response in chunks ends the call once, and is counted", () => {
  const { call, seen, stats } = open({
    kind: "unary",
    handle: (served, request) => {
      served.beginMessage(request.length + 6);
      served.sendChunk(request);
      served.sendChunk(Buffer.from(served.metadata("token") ?? ""));
      served.fail(Code.INTERNAL, "too late");
    },
  });
  call.request(Buffer.from("a "));
  assert.deepEqual(seen, ["a secret", "status 0"]);
  assert.deepEqual([stats.started, stats.messagesSent, stats.handled[Code.OK]], [1, 1, 1]);
});

test("LocalCall: send returns false while the caller is not reading, and cancel runs the cleanup", () => {
  const events: string[] = [];
  const handle: Method = {
    kind: "stream",
    handle: (served) => {
      served.onMessage = (message) => events.push(`capacity: ${served.send(message)}`);
      served.onDrain = () => events.push("drain");
      served.atEnd(() => events.push("released"));
    },
  };
  const { call, seen } = open(handle, false);
  call.request(Buffer.alloc(0));
  call.drained();
  call.cancel();
  call.request(Buffer.from("ignored"));
  assert.deepEqual(events, ["capacity: false", "drain", "released"]);
  assert.deepEqual(seen, ["", "status 1"]);
});
