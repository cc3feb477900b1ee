import assert from "node:assert/strict";
import { test } from "node:test";
import { temporaryDirectory } from "../../../test/support/harness/process.ts";
import { askAgent, serveAgentSocket } from "./agent-socket.ts";

test("agent socket: the check throws → a refusal, and nothing is uncaught", async (t) => {
  const directory = temporaryDirectory("agent-socket");
  const fail = (): never => {
    throw new Error("broken");
  };
  const server = await serveAgentSocket(directory, { check: fail, carryOut: fail });
  t.after(() => server.close());
  assert.deepEqual(await askAgent(directory, "check"), { text: "", refusal: "broken" });
});

test("agent socket: the other side writes while the operator reads → only what was shown is discarded", async (t) => {
  const directory = temporaryDirectory("agent-socket");
  let checks = 0;
  const server = await serveAgentSocket(directory, {
    check: async () => {
      checks += 1;
      return { text: "", plan: { kind: "keep", shown: [checks], revisionSeen: checks } };
    },
    carryOut: async ({ shown }) => `gave up ${JSON.stringify(shown)}`,
  });
  t.after(() => server.close());
  const first = await askAgent(directory, "check");
  const second = await askAgent(directory, "check");
  assert.match(
    (await askAgent(directory, `recover ${first.offer.id}`)).refusal,
    /no longer current/,
  );
  assert.deepEqual(await askAgent(directory, `recover ${second.offer.id}`), {
    text: "gave up [2]",
  });
});
