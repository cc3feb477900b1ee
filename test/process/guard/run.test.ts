/** `holdfast guard` as its users run it, against one real member. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, constants, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { processIo } from "#cli";
import { type Client, connect } from "#client";
import { runGuard } from "#guard";
import { freePort } from "../../support/harness/ports.ts";
import { http, type Server, start, temporaryDirectory } from "../../support/harness/process.ts";
import {
  guard,
  isAlive,
  logged,
  parentOf,
  printed,
  QUICK_ELECTION,
  startGuard,
  untilGone,
  type Where,
} from "./support.ts";

const SHOW_AND_STAY =
  'echo "started $HOLDFAST_GUARD_VALUE $$ $HOLDFAST_GUARD_TOKEN"; exec sleep 600';
const STARTED = /^started (\S*) (\d+) (\d*)$/;
/** Processes that ignore signals, fork twice, leave the session, or are stopped. */
const STUBBORN_TREE = `
  trap '' INT TERM HUP
  sleep 600 & echo "child $!"
  (sleep 600 & echo "child $!")
  (setsid sleep 600 & echo "child $!")
  sleep 600 & kill -STOP $!; echo "child $!"
  echo "main $$"; exec sleep 600`;

describe("holdfast guard", { concurrency: 2 }, () => {
  let server: Server;
  let client: Client;
  let where: Where;

  before(async () => {
    server = await start("holdfast", { flags: QUICK_ELECTION });
    client = connect({ endpoints: [server.url], timeoutMs: 60_000 });
    where = { endpoints: server.url };
  });
  after(async () => {
    client?.close();
    await server?.dispose();
  });

  /** Runs a guard command in this process, for commands that start no child. */
  async function inProcess(...words: string[]) {
    const result = { stdout: "", stderr: "", code: 0 };
    const stdout = (text: string | Uint8Array): void => void (result.stdout += String(text));
    const stderr = (text: string): void => void (result.stderr += text);
    const env = { PATH: process.env.PATH, ETCDCTL_ENDPOINTS: server.url };
    result.code = await runGuard(words, { ...processIo(), isTerminal: false, stdout, stderr, env });
    return result;
  }

  test("guard run: the command gets its variables and configuration file, and its exit code is passed on", async () => {
    await client.kv.put("/app/db-host", '{"role":"primary"}');
    const { header } = await client.kv.put("/app/blob", Buffer.from([0xff, 0]));
    const script = 'echo "$HOLDFAST_GUARD_VALUE_DB_HOST"; cat "$HOLDFAST_GUARD_FILE"; exit 7';
    const flags = ["--key", "/app/", "--prefix", "--require", "db-host:role==primary"];
    const { code, stdout, stderr } = await guard(where, "run", ...flags, "--", "sh", "-c", script);
    assert.equal(code, 7, stderr);
    const [variable, json = ""] = stdout.split("\n");
    const file = JSON.parse(json);
    assert.equal(variable, '{"role":"primary"}');
    assert.deepEqual(
      [file.values, file.base64Values],
      [{ "/app/db-host": variable }, { "/app/blob": "/wA=" }],
    );
    assert.ok(file.revision >= header.revision && Date.parse(file.expiresAt) > 0);
    assert.match(stderr, /only in the file.*"\/app\/blob"/);
  });

  test("guard run: a missing key, a false condition and an unreachable cluster each print a one-line error", async () => {
    await client.kv.put("/refused", "dc1");
    const nowhere = { endpoints: `127.0.0.1:${await freePort()}` };
    const cases: [Where, string[], number, RegExp][] = [
      [where, ["--key", "/nothing"], 76, /\(key-missing\): key "\/nothing" does not exist/],
      [where, ["--key", "/refused", "--equals", "dc2"], 76, /is "dc1", not "dc2"/],
      [nowhere, ["--key", "/refused", "--max-stale", "500ms"], 75, /\(unreachable\): no quorum/],
    ];
    for (const [at, flags, expected, message] of cases) {
      const { code, stdout, stderr } = await guard(at, "run", ...flags, "--", "echo", "ran");
      assert.deepEqual([code, stdout, stderr.split("\n").length], [expected, "", 2], stderr);
      assert.match(stderr, message);
    }
  });

  test("guard: each usage mistake prints a one-line error", async () => {
    const run = (...flags: string[]): string[] => ["run", "--key", "k", ...flags, "--", "true"];
    const cases: [string[], RegExp, number?][] = [
      [["run", "--", "true"], /--key is required/],
      [["run", "--key", "k"], /no command to run/],
      [["run", "--key", "k", "--", "no-such-program"], /"no-such-program": not found/, 127],
      [["run", "--key", "k", "--", import.meta.dirname], /not an executable file/, 126],
      [run("--kill", "INT"), /INT needs a positive wait/],
      [run("--kill", "INT:5"), /missing unit/],
      [run("--kill", "NOPE:1s"), /"NOPE" is not a signal name/],
      [run("--kill", "KILL,INT:1s"), /KILL must come last/],
      [run("--method", "guess"), /must be one of quorum, heartbeat/],
      [run("--on-change", "reload"), /must be restart, stop, signal:NAME or ignore/],
      [run("--max-stale", "0"), /at least 100ms/],
      [run("--require", "role"), /expected FIELD==VALUE/],
      [run("--prefix", "--equals", "x"), /use --require/],
      [run("--listen-metrics", "9100"), /\[host\]:port/],
      [run("--touch", join(import.meta.dirname, "missing", "file")), /no such file/, 74],
      [["wait"], /--revision is required/],
      [["wait", "--revision", "999999"], /revision 999999 does not exist/, 75],
      [["beat", "--period", "0"], /at least 10ms/],
    ];
    for (const [words, message, expected = 64] of cases) {
      const { code, stderr } = await inProcess(...words);
      assert.deepEqual([code, stderr.split("\n").length], [expected, 2], stderr);
      assert.match(stderr, message);
    }
  });

  test("guard switch: returns after the old command has exited; list and metrics show the new one", async (t) => {
    await client.kv.put("/primary", "dc1");
    const flags = ["--key", "/primary", "--name", "job", "--listen-metrics", "127.0.0.1:0"];
    const script = `trap '' INT; ${SHOW_AND_STAY}`;
    const running = startGuard(
      t,
      where,
      "run",
      ...flags,
      "--kill",
      "INT:300ms",
      "--",
      "sh",
      "-c",
      script,
    );
    const [, , pid] = await printed(running, STARTED);
    const switched = await inProcess("switch", "/primary", "dc2", "--forgotten-bound", "0");
    assert.equal(isAlive(Number(pid)), false);
    assert.equal(switched.code, 0, switched.stderr);
    const revision = Number(/older than revision (\d+)/.exec(switched.stdout)?.[1]);
    assert.equal((await printed(running, STARTED, 2))[1], "dc2");
    const { guards } = JSON.parse((await inProcess("list", "-w", "json")).stdout);
    assert.ok(guards.find(({ name }: { name: string }) => name === "job").revision >= revision);
    assert.match((await inProcess("list")).stdout, /^job +\w+ +\/primary +\d+ +quorum +10.3s/m);
    await logged(running, /metrics on port \d+\D/);
    const port = /metrics on port (\d+)/.exec(running.stderr)?.[1];
    const { body } = await http(`http://127.0.0.1:${port}/metrics`);
    assert.match(body, /^holdfast_guard_stops_total\{reason="changed"\} 1$/m);
    assert.match(body, /^holdfast_guard_config_age_seconds \d/m);
    await running.end("SIGTERM");
    assert.equal(running.signal, "SIGTERM");
    assert.doesNotMatch((await inProcess("list")).stdout, /^job /m);
  });

  test("guard run: --on-change signal rewrites the configuration file before it signals the command; other signals are forwarded", async (t) => {
    await client.kv.put("/reload", "one");
    const file = join(temporaryDirectory("guard"), "config.json");
    const script = `trap 'cat "$HOLDFAST_GUARD_FILE"' HUP; trap 'echo usr1' USR1; trap 'exit 9' TERM
      echo "main $$"; while :; do sleep 0.05; done`;
    const flags = ["--key", "/reload", "--on-change", "signal:HUP", "--config-file", file];
    const running = startGuard(t, where, "run", ...flags, "--", "sh", "-c", script);
    const [, pid] = await printed(running, /^main (\d+)/);
    await client.kv.put("/reload", "two");
    await printed(running, /"\/reload":"two"/);
    process.kill(parentOf(parentOf(Number(pid))), "SIGUSR1");
    await printed(running, /^usr1$/);
    assert.equal(await running.end("SIGTERM"), 9);
    assert.ok(Date.parse(JSON.parse(readFileSync(file, "utf8")).expiresAt) <= Date.now());
  });

  test("guard run: its stderr is a full pipe → the command still starts and stops", async (t) => {
    await client.kv.put("/unread", "one");
    const pipe = join(temporaryDirectory("guard"), "pipe");
    execFileSync("mkfifo", [pipe]);
    const held = openSync(pipe, constants.O_RDWR | constants.O_NONBLOCK);
    t.after(() => closeSync(held));
    writeSync(held, Buffer.alloc(2 * 1024 * 1024));
    const prefix = ["sh", "-c", `exec "$@" 2>${pipe}`, "sh"];
    const words = ["run", "--key", "/unread", "--", "sh", "-c", SHOW_AND_STAY];
    const running = startGuard(t, { ...where, prefix }, ...words);
    const [, , pid] = await printed(running, STARTED);
    await running.end("SIGTERM");
    assert.deepEqual([running.signal, isAlive(Number(pid))], ["SIGTERM", false]);
  });

  test("guard run: revoking the lock's lease stops the holder's command, and the next holder gets a higher fencing token", async (t) => {
    await client.kv.put("/locked", "x");
    const words = ["run", "--key", "/locked", "--lock", "/lock", "--", "sh", "-c", SHOW_AND_STAY];
    const first = startGuard(t, where, ...words);
    const [, , pid, token] = await printed(first, STARTED);
    const second = startGuard(t, where, ...words);
    await logged(second, /waiting \(lock-held\)/);
    const { kvs } = await client.kv.get("/lock/", { prefix: true });
    await client.lease.revoke(
      kvs.find((kv) => kv.createRevision === Number(token))?.lease as bigint,
    );
    assert.deepEqual([await first.exited, isAlive(Number(pid))], [75, false]);
    assert.ok(Number((await printed(second, STARTED))[3]) > Number(token));
  });

  for (const cgroup of ["auto", "off"]) {
    for (const cause of [
      "condition",
      "guard killed",
      "guard frozen",
      "watchdog killed",
      "watchdog frozen",
    ]) {
      test(`guard stop: ends the whole process tree (${cause}, --cgroup ${cgroup})`, async (t) => {
        const key = `/tree/${cgroup}/${cause}`;
        await client.kv.put(key, "go");
        const flags = ["--key", key, "--equals", "go", "--cgroup", cgroup, "--start-timeout", "1m"];
        flags.push("--kill", "INT:100ms,TERM:100ms,KILL");
        flags.push("--max-stale", cause === "guard frozen" ? "3s" : "1m");
        const running = startGuard(t, where, "run", ...flags, "--", "sh", "-c", STUBBORN_TREE);
        const main = Number((await printed(running, /^main (\d+)/))[1]);
        const tree = [...running.stdout.matchAll(/\d+/g)].map(Number);
        assert.equal(tree.filter(isAlive).length, 5);
        const watchdog = parentOf(main);
        const guardPid = parentOf(watchdog);
        const path = readFileSync(`/proc/${main}/cgroup`, "utf8");
        if (path.includes("holdfast-guard-")) await logged(running, /runs in the cgroup/);
        else assert.doesNotMatch(running.stderr, /runs in the cgroup/);
        if (cause === "watchdog frozen") process.kill(watchdog, "SIGSTOP");
        if (cause === "condition" || cause === "watchdog frozen") await client.kv.put(key, "stop");
        else if (cause === "watchdog killed") process.kill(watchdog, "SIGKILL");
        else process.kill(guardPid, cause === "guard killed" ? "SIGKILL" : "SIGSTOP");
        await untilGone(tree);
        if (cause === "guard frozen") process.kill(guardPid, "SIGCONT");
        const codes = {
          condition: 76,
          "guard frozen": 75,
          "watchdog killed": 74,
          "watchdog frozen": 76,
        };
        assert.equal(await running.exited, new Map(Object.entries(codes)).get(cause) ?? null);
        if (cause === "guard frozen") assert.match(running.stderr, /\(guard-stalled\)/);
      });
    }
  }

  test("guard stop: the guard and its watchdog are killed as the command starts → the kernel ends the command's process group", async (t) => {
    await client.kv.put("/both", "x");
    // The command freezes the guard and its watchdog, so that neither can set anything up later.
    const script = `trap '' INT TERM HUP; read -r _ _ _ guard _ </proc/$PPID/stat
      kill -STOP $PPID $guard; sleep 600 & echo "pids $PPID $guard $$ $!"; wait`;
    const flags = ["--key", "/both", "--cgroup", "off"];
    const running = startGuard(t, where, "run", ...flags, "--", "sh", "-c", script);
    const pids = (await printed(running, /^pids (\d+) (\d+) (\d+) (\d+)/)).slice(1).map(Number);
    for (const pid of pids.slice(0, 2)) process.kill(pid, "SIGKILL");
    await untilGone(pids);
  });

  test("stop: descendants that outlive the command are stopped, and stdin passes through", async (t) => {
    await client.kv.put("/daemon", "x");
    const script = `(setsid sleep 600 & echo "child $!"); read code; exit $code`;
    const flags = ["--key", "/daemon", "--kill", "TERM:1s"];
    const running = startGuard(t, where, "run", ...flags, "--", "sh", "-c", script);
    const [, pid] = await printed(running, /^child (\d+)/);
    running.write("5\n");
    assert.deepEqual([await running.exited, isAlive(Number(pid))], [5, false]);
  });

  test("guard stop: a command daemonizes → the guard stops the daemon, and advises running it in the foreground", async (t) => {
    await client.kv.put("/background", "x");
    const flags = ["--key", "/background", "--kill", "TERM:1s"];
    const running = startGuard(t, where, "run", ...flags, "--", "sh", "-c", "setsid sleep 600 &");
    assert.equal(await running.exited, 0);
    assert.equal(running.stderr.match(/run a daemon in the foreground/g)?.length, 1);
  });
});
