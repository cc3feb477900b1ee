import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import {
  listenAsSystemd,
  notifySocketMissing,
} from "../../../../test/support/harness/notify-socket.ts";
import { temporaryDirectory } from "../../../../test/support/harness/process.ts";
import { SystemdNotifier } from "../supervision.ts";

const skip = notifySocketMissing();

for (const kind of ["path", "abstract"]) {
  test(`systemd: this process sends datagrams to a ${kind} socket`, { skip }, async (t) => {
    const path = join(temporaryDirectory("notify"), "socket");
    const address = kind === "path" ? path : `@${path}`;
    const systemd = await listenAsSystemd(t, address);
    const notifier = new SystemdNotifier({ NOTIFY_SOCKET: address }, process.pid, assert.fail);
    assert.equal(notifier.notify("READY=1", "STATUS=two\nlines"), true);
    const text = "READY=1\nSTATUS=two lines";
    assert.deepEqual(await systemd.until(1), [{ pid: process.pid, text }]);
  });
}

test("systemd: an unreachable notify socket is reported once, and an unset one is not reported", () => {
  assert.equal(new SystemdNotifier({}, 7, assert.fail).notify("READY=1"), false);
  const address = join(temporaryDirectory("notify"), "missing");
  const errors: string[] = [];
  const notifier = new SystemdNotifier({ NOTIFY_SOCKET: address }, 7, (line) => errors.push(line));
  assert.deepEqual([notifier.notify("READY=1"), notifier.notify("READY=1")], [false, false]);
  assert.deepEqual(errors, [`cannot notify systemd at ${address}: sendto: ENOENT`]);
});

test("systemd: the watchdog applies only to the process that it names", () => {
  const periodOf = (more: Record<string, string>): number | undefined => {
    return new SystemdNotifier({ NOTIFY_SOCKET: "@unused", ...more }, 7, assert.fail).watchdogMs;
  };
  assert.equal(periodOf({}), undefined);
  assert.equal(periodOf({ WATCHDOG_USEC: "soon" }), undefined);
  assert.equal(periodOf({ WATCHDOG_USEC: "30000000" }), 30_000);
  assert.equal(periodOf({ WATCHDOG_USEC: "30000000", WATCHDOG_PID: "7" }), 30_000);
  assert.equal(periodOf({ WATCHDOG_USEC: "30000000", WATCHDOG_PID: "8" }), undefined);
});
