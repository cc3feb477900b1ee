/** Every command that holds a lock for a job ends all of the job's processes before the lock. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { constants } from "node:os";
import { createInterface } from "node:readline";
import { after, before, type TestContext, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { unlessCode } from "#base";
import { connect } from "#client";
import { FORWARDED_SIGNALS } from "#host/supervision";
import { cleanEnv, holdfastCommand, type Server, start } from "../../support/harness/process.ts";

let server: Server;
before(async () => {
  server = await start("holdfast");
  using client = connect({ endpoints: [server.url] });
  await client.kv.put("key", "value");
});
after(() => server.dispose());

function isRunning(pid: number): boolean {
  const stat = unlessCode(["ENOENT", "ESRCH"], () => readFileSync(`/proc/${pid}/stat`, "latin1"));
  return stat !== undefined && !stat.includes(") Z ");
}

/** Runs `script` under the lock. It prints the ID of one process of the job. */
async function hold(t: TestContext, words: readonly string[], script: string, env = {}) {
  const { program, args } = holdfastCommand();
  const line = [...args, ...words, `--endpoints=${server.url}`, "--", "sh", "-c", script];
  // Without a terminal, as under a supervisor.
  const holder = spawn(program, line, { env: { ...cleanEnv(), ...env }, detached: true });
  const exited = once(holder, "exit");
  const lines = createInterface(holder.stdout)[Symbol.asyncIterator]();
  const nextLine = async (): Promise<unknown> => (await lines.next()).value;
  const pid = Number(await nextLine());
  t.after(() => {
    holder.kill("SIGKILL");
    if (isRunning(pid)) process.kill(pid, "SIGKILL");
  });
  return { holder, exited, pid, nextLine };
}

const CTL = ["ctl", "lock", "job"];
const GUARD = ["guard", "run", "--cgroup=off", "--key=key", "--lock=job"];
/** Takes a moment to end. */
const SLOW = `sh -c 'trap "sleep 0.3; exit" TERM HUP; echo $$; while :; do sleep 0.1; done'`;
const WRAPPED = `${SLOW}; true`;
const ORPHANED = `(setsid ${SLOW} &); sleep 600`;

for (const [name, words, signal, script, env] of [
  ["ctl lock, an orphan", CTL, "SIGTERM", ORPHANED, {}],
  ["ctl lock, a child", CTL, "SIGHUP", WRAPPED, {}],
  ["ctl lock, a child that ignores it", CTL, "SIGINT", `${SLOW} & wait`, {}],
  ["ctl lock without /proc, a child", CTL, "SIGTERM", WRAPPED, { HOLDFAST_PORTABLE: "1" }],
  ["guard run --lock, an orphan", GUARD, "SIGTERM", ORPHANED, {}],
] as const) {
  test(`${name}: ${signal} → the next holder finds no process of the job`, async (t) => {
    const { holder, exited, pid } = await hold(t, words, script, env);
    using client = connect({ endpoints: [server.url] });
    const next = client.withLock("job", () => isRunning(pid));
    holder.kill(signal);
    assert.equal(await next, false);
    await exited;
  });
}

test("ctl lock: the lock is lost → a child that ignores SIGTERM is killed", async (t) => {
  const script = `sh -c 'trap "" TERM; echo $$; exec sleep 600'; true`;
  const { exited, pid } = await hold(t, [...CTL, "--ttl=3"], script);
  using client = connect({ endpoints: [server.url] });
  const { kvs } = await client.kv.get("job/", { prefix: true });
  await client.lease.revoke(kvs[0].lease);
  assert.deepEqual(await exited, [1, null]);
  assert.equal(isRunning(pid), false);
});

test("ctl lock: a normal exit → what the command left behind keeps running", async (t) => {
  const { exited, pid } = await hold(t, CTL, "sleep 600 & echo $!; exit 3");
  assert.deepEqual(await exited, [3, null]);
  assert.equal(isRunning(pid), true);
});

test("ctl lock on a terminal: SIGINT from kill, and Ctrl-C → the job gets each once", async (t) => {
  const { program, args } = holdfastCommand();
  const job = `process.on("SIGINT", () => console.log("INT"));
    process.on("SIGHUP", () => (console.log("HUP"), process.exit()));
    console.log(String(process.ppid));
    setTimeout(() => undefined, 10_000);`;
  const words = [program, ...args, ...CTL, `--endpoints=${server.url}`, "--", process.execPath];
  const line = `exec ${words.map((word) => `'${word}'`).join(" ")} -e '${job}'`;
  const terminal = spawn("script", ["-qec", line, "/dev/null"], { env: cleanEnv() });
  t.after(() => terminal.kill("SIGKILL"));
  const lines = createInterface(terminal.stdout)[Symbol.asyncIterator]();
  const next = async (): Promise<string> => String((await lines.next()).value).replace("^C", "");
  const holder = Number(await next());
  process.kill(holder, "SIGINT");
  assert.equal(await next(), "INT");
  terminal.stdin.write("\u0003");
  assert.equal(await next(), "INT");
  // A second SIGINT would follow within this time.
  await delay(300);
  process.kill(holder, "SIGHUP");
  assert.equal(await next(), "HUP");
  await once(terminal, "exit");
});

test("ctl lock: each signal that the guard forwards → the command gets it, and the lock stays", async (t) => {
  const { SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR2 } = constants.signals;
  const interrupts = [SIGINT, SIGTERM, SIGHUP, SIGQUIT];
  const signals = FORWARDED_SIGNALS.filter((signal) => !interrupts.includes(signal));
  const traps = signals.map((signal) => `trap "echo ${signal}" ${signal};`).join(" ");
  const script = `${traps} echo $$; while :; do sleep 0.02; done`;
  const { holder, exited, pid, nextLine } = await hold(t, CTL, script);
  // The holder's process group is orphaned, so no signal suspends it.
  for (const signal of [SIGUSR2, ...signals]) {
    process.kill(holder.pid as number, signal);
    assert.equal(await Promise.race([nextLine(), exited]), String(signal));
  }
  using client = connect({ endpoints: [server.url] });
  assert.equal((await client.kv.get("job/", { prefix: true })).kvs.length, 1);
  holder.kill("SIGTERM");
  await exited;
  assert.equal(isRunning(pid), false);
});

test("ctl lock: a short outage → the job runs on; a long one → it is gone before the lease", async (t) => {
  const script = `trap "echo TERM" TERM; trap "echo USR2" USR2; echo $$; while :; do sleep 0.05; done`;
  const { holder, exited, pid, nextLine } = await hold(t, [...CTL, "--ttl=4"], script);
  t.after(() => server.signal("SIGCONT"));
  server.signal("SIGSTOP");
  await delay(1_500);
  server.signal("SIGCONT");
  await delay(1_500);
  holder.kill("SIGUSR2");
  assert.equal(await nextLine(), "USR2");
  server.signal("SIGSTOP");
  const expiry = delay(4_000);
  assert.equal(await nextLine(), "TERM");
  assert.equal(isRunning(pid), true);
  await expiry;
  assert.equal(isRunning(pid), false);
  server.signal("SIGCONT");
  assert.deepEqual(await exited, [1, null]);
});

test("ctl lock: an interrupted job → never exit code 0", async (t) => {
  const pipeline = `sh -c 'echo $$ >&3; exec sleep 600' | cat | cat | cat`;
  for (const [script, signal, code] of [
    [`ulimit -c 0; exec 3>&1; trap : QUIT; ${pipeline}`, "SIGQUIT", 131],
    [`trap "exit 0" TERM; echo $$; while :; do sleep 0.05; done`, "SIGTERM", 143],
  ] as const) {
    const { holder, exited } = await hold(t, CTL, script);
    holder.kill(signal);
    assert.deepEqual(await exited, [code, null]);
  }
});

test("ctl lock: its terminal hangs up → the command's exit code", async () => {
  const { program, args } = holdfastCommand();
  const hangUp = `import os, pty, sys
pid, terminal = pty.fork()
if pid == 0: os.execvp(sys.argv[1], sys.argv[1:])
seen = b""
while b"ready" not in seen: seen += os.read(terminal, 100)
os.close(terminal)
sys.exit(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))`;
  const job = `exec 2>&-; trap "exit 9" HUP; echo ready; while :; do sleep 0.05; done`;
  const words = [program, ...args, ...CTL, `--endpoints=${server.url}`, "--", "sh", "-c", job];
  const parent = spawn("python3", ["-c", hangUp, ...words], { env: cleanEnv(), stdio: "ignore" });
  assert.deepEqual(await once(parent, "exit"), [9, null]);
});
