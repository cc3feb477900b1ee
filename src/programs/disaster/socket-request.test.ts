import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { readdirSync, rmSync, watch, writeFileSync } from "node:fs";
import { test, type TestContext } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { pathsOf } from "#datadir";
import { temporaryDirectory } from "../../../test/support/harness/process.ts";
import { EXPIRY_MS, openOnRequest, withRequestedSocket } from "./socket-request.ts";

function member(t: TestContext) {
  const paths = pathsOf(temporaryDirectory("socket-request"));
  const events = new EventEmitter();
  const close = (): void => {
    rmSync(paths.agentSocket, { force: true });
    events.emit("close");
  };
  const open = async () => {
    writeFileSync(paths.agentSocket, "");
    events.emit("open");
    return { close };
  };
  const [server, watcher] = [openOnRequest(paths.root, open, assert.ifError), watch(paths.root)];
  t.after(() => [server, watcher].forEach((one) => one.close()));
  t.mock.timers.enable({ apis: ["setTimeout", "setInterval"] });
  return { paths, events, watcher };
}

test("openOnRequest: the command is killed → its request and the socket are removed", async (t) => {
  const { paths, events } = member(t);
  writeFileSync(paths.socketRequest, "");
  await once(events, "open");
  t.mock.timers.tick(EXPIRY_MS);
  await once(events, "close");
  assert.deepEqual(readdirSync(paths.root), []);
});

test("withRequestedSocket: the operator takes long to answer → the socket stays", async (t) => {
  const { paths, watcher } = member(t);
  await withRequestedSocket(paths.root, async () => {
    for (let round = 0; round < 10; round += 1) {
      t.mock.timers.tick(EXPIRY_MS / 2);
      await once(watcher, "change");
      await nextTurn();
    }
    assert.deepEqual(readdirSync(paths.root), ["agent.sock", "disaster.request"]);
    return true;
  });
});

test("withRequestedSocket: the socket exists, but nothing listens yet → it asks again", async () => {
  const paths = pathsOf(temporaryDirectory("socket-request"));
  writeFileSync(paths.agentSocket, "");
  const answers = [undefined, undefined, "offer"];
  assert.equal(await withRequestedSocket(paths.root, async () => answers.shift()), "offer");
});
