import assert from "node:assert/strict";
import { test } from "node:test";
import { temporaryDirectory } from "../../../test/harness/process.ts";
import { askAgent, serveAgentSocket } from "./agent-socket.ts";

test("agent socket: the check throws → a refusal, and nothing is uncaught", async (t) => {
  const directory = temporaryDirectory("agent-socket");
  const fail = (): never => {
    throw new Error("broken");
  };
  const server = await serveAgentSocket(directory, { check: fail, recover: fail });
  t.after(() => server.close());
  assert.deepEqual(await askAgent(directory, "check"), { text: "", refusal: "broken" });
});
