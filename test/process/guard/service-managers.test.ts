/** The guard under systemd's protocol and under monit, with the files in deploy/. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "#client";
import { listenAsSystemd, notifySocketMissing } from "../../support/harness/notify-socket.ts";
import { poll, ROOT, run, start, temporaryDirectory } from "../../support/harness/process.ts";
import { logged, WAIT_TIMEOUT_MS, printed, QUICK_ELECTION, startGuard } from "./support.ts";

const isMissing = (program: string): boolean =>
  spawnSync(program, ["--version"]).error !== undefined;
const deployed = (path: string): string => readFileSync(join(ROOT, "deploy", path), "utf8");

const skip = notifySocketMissing() || (isMissing("monit") && "monit is not installed");

test("guard: notifies systemd and monit only while its reads are fresh", { skip }, async (t) => {
  const directory = temporaryDirectory("managers");
  const [touched, restarted, control] = ["fresh", "restarted", "monitrc"].map((name) =>
    join(directory, name),
  ) as [string, string, string];
  const stanza = deployed("monit/holdfast-guard.conf")
    .replaceAll("/run/sync.fresh", touched)
    .replace("/usr/sbin/service sync restart", `/usr/bin/touch ${restarted}`);
  const files = ["pidfile", "idfile", "statefile"].map(
    (kind) => `set ${kind} ${join(directory, kind)}\n`,
  );
  /** Runs monit's checks once, and returns its output. */
  const monit = async (limit: string): Promise<string> => {
    writeFileSync(control, files.join("") + stanza.replace("> 10 seconds", `> ${limit}`), {
      mode: 0o600,
    });
    const { stdout, stderr } = await run("monit", ["-v", "-c", control, "validate"]);
    return stdout + stderr;
  };
  const server = await start("holdfast", { flags: QUICK_ELECTION });
  t.after(() => server.dispose());
  using client = connect({ endpoints: [server.url] });
  await client.kv.put("/primary", "dc1");
  const address = `@${directory}`;
  const systemd = await listenAsSystemd(t, address);

  server.signal("SIGSTOP");
  const env = { NOTIFY_SOCKET: address, WATCHDOG_USEC: "3000000" };
  const flags = [
    "--key",
    "/primary",
    "--restart",
    "on-fresh",
    "--max-stale",
    "2s",
    "--touch",
    touched,
  ];
  const script = 'echo "socket [$NOTIFY_SOCKET]"; exec sleep 600';
  const running = startGuard(
    t,
    { endpoints: server.url, env },
    "run",
    ...flags,
    "--",
    "sh",
    "-c",
    script,
  );
  await logged(running, /waiting \(unreachable\)/);
  assert.deepEqual([systemd.received(), existsSync(touched)], [[], false]);

  server.signal("SIGCONT");
  const [first, second] = await systemd.until(2);
  assert.match(first?.text ?? "", /^READY=1\nWATCHDOG=1\nSTATUS=fresh at revision \d+$/);
  assert.match(second?.text ?? "", /^WATCHDOG=1\n/);
  await printed(running, /^socket \[\]$/);
  assert.match(await monit("10 seconds"), /time(stamp)? test succeeded/);
  assert.equal(existsSync(restarted), false);

  server.signal("SIGSTOP");
  running.stderr = "";
  await logged(running, /the command has stopped/);
  const before = [systemd.received().length, statSync(touched).mtimeMs];
  await poll(
    "monit's action",
    async () => (await monit("2 seconds"), existsSync(restarted)),
    WAIT_TIMEOUT_MS,
  );
  assert.deepEqual([systemd.received().length, statSync(touched).mtimeMs], before);
});

test("guard: the systemd unit template is valid", {
  skip: isMissing("systemd-analyze") && "systemd is not installed",
}, async () => {
  const path = join(temporaryDirectory("unit"), "holdfast-guard@sync.service");
  const unit = deployed("systemd/holdfast-guard@.service");
  writeFileSync(path, unit.replace("/opt/holdfast/bin/holdfast", "/bin/true"));
  const { code, stderr } = await run("systemd-analyze", ["verify", path]);
  assert.deepEqual([code, stderr], [0, ""]);
});
