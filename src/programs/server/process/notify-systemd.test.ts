import assert from "node:assert/strict";
import { test } from "node:test";
import {
  listenAsSystemd,
  notifySocketMissing,
} from "../../../../test/support/harness/notify-socket.ts";
import { ManualTime } from "#fakes";
import { startWatchdogPings, notifySystemd } from "./notify-systemd.ts";

const skip = notifySocketMissing();

test("systemd: without NOTIFY_SOCKET, or with another process's watchdog, nothing is sent", () => {
  assert.equal(notifySystemd({}, "READY=1"), false);
  const other = { NOTIFY_SOCKET: "@unused", WATCHDOG_USEC: "30000000", WATCHDOG_PID: "8" };
  assert.equal(startWatchdogPings(other, 7, new ManualTime()), undefined);
});

test("systemd: a watchdog of 30 s is pinged every 10 s", { skip }, async (t) => {
  const address = `@holdfast-notify-${process.pid}`;
  const systemd = await listenAsSystemd(t, address);
  const env = { NOTIFY_SOCKET: address, WATCHDOG_USEC: "30000000", WATCHDOG_PID: "7" };
  const time = new ManualTime();
  startWatchdogPings(env, 7, time);
  time.advance(9_999);
  notifySystemd(env, "READY=1");
  time.advance(10_001);
  const texts = (await systemd.until(3)).map(({ text }) => text);
  assert.deepEqual(texts, ["READY=1", "WATCHDOG=1", "WATCHDOG=1"]);
});
