/** `holdfast dev` as a user runs it, without a terminal. */
import assert from "node:assert/strict";
import { existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { commandsUnder } from "../../support/harness/pages.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  Background,
  etcdctl,
  holdfastCommand,
  poll,
  ROOT,
  run,
  temporaryDirectory,
} from "../../support/harness/process.ts";
import { Shell } from "../../support/harness/shell.ts";

/** Startup timeout on a busy machine. */
const START_MS_MAX = 30_000;

/** The first of `count` free ports in a row. */
async function basePort(count: number): Promise<number> {
  for (;;) {
    const first = await freePort();
    let last = first;
    while (last < first + count - 1 && (await freePort()) === last + 1) last += 1;
    if (last === first + count - 1) return first;
  }
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}

describe("holdfast dev", () => {
  const running: Background[] = [];
  after(async () => {
    for (const child of running) await child.end("SIGTERM");
  });

  function dev(...parts: string[]): Background {
    const { program, args } = holdfastCommand();
    const child = new Background(program, [...args, "dev", ...parts]);
    running.push(child);
    return child;
  }

  /** Process ids of the members, by name. */
  async function ready(child: Background): Promise<Map<string, number>> {
    await child.until((text) => /^ready; pids: /m.test(text), START_MS_MAX);
    const list = /^ready; pids: (.*)$/m.exec(child.stdout)?.[1] ?? "";
    return new Map(
      list.split(", ").map((part) => [part.split(" ")[0] ?? "", Number(part.slice(3))]),
    );
  }

  test("dev: three members start, writes survive a leader kill, and exit removes the processes and data", async () => {
    const port = await basePort(6);
    const child = dev("--base-port", String(port));
    const pids = await ready(child);
    assert.deepEqual([...pids.keys()], ["m1", "m2", "m3"]);
    const directory = /data and logs in (\S+) \(removed on exit\)/.exec(child.stdout)?.[1] ?? "";
    assert.deepEqual(readdirSync(directory).sort().slice(0, 3), ["dev.json", "m1", "m1.log"]);
    const consoleUrl = /console: (\S+)/.exec(child.stdout)?.[1] ?? "";
    const request = { method: "POST", headers: { origin: consoleUrl }, body: "{}" };
    const session = await (await fetch(`${consoleUrl}/api/session`, request)).text();
    assert.match(session, /"allowsWrites":true/);
    const endpoints = /ETCDCTL_ENDPOINTS=(\S+)/.exec(child.stdout)?.[1] ?? "";
    await child.until((text) => /^m\d leads: term \d+/m.test(text), START_MS_MAX);
    assert.equal((await etcdctl({ address: endpoints }, ["put", "k", "1"])).code, 0);
    const leaderIn = (text: string): string => text.match(/^m\d(?= leads)/gm)?.at(-1) ?? "";
    const leader = leaderIn(child.stdout);
    process.kill(pids.get(leader) ?? 0, "SIGKILL");
    await child.until(
      (text) => text.includes(`${leader} exited unexpectedly (SIGKILL)`),
      START_MS_MAX,
    );
    // Until then, a write may be forwarded to the dead leader and time out.
    await child.until((text) => leaderIn(text) !== leader, START_MS_MAX);
    assert.equal((await etcdctl({ address: endpoints }, ["put", "k", "2"])).code, 0);
    assert.equal(await child.end("SIGTERM"), 0);
    for (const pid of pids.values()) assert.equal(isAlive(pid), false);
    assert.equal(existsSync(directory), false);
  });

  test("--hosts 4 --size 3: the standby replaces a killed voter", {
    skip: SKIP_UNLESS_LONG,
  }, async () => {
    const child = dev("--hosts", "4", "--size", "3", "--base-port", String(await basePort(8)));
    await child.until((text) => /^ready; pids: /m.test(text), 4 * START_MS_MAX);
    // The host with the lowest id creates the cluster, so it votes.
    process.kill((await ready(child)).get("m1") ?? assert.fail("no m1"), "SIGKILL");
    await child.until(
      (text) => /^fleet: remove m1[^]*^fleet: promote m\d/m.test(text),
      4 * START_MS_MAX,
    );
    assert.equal(await child.end("SIGTERM"), 0);
  });

  test("--sites 3: health shows the zones, also that of a member that was killed", {
    skip: SKIP_UNLESS_LONG,
  }, async () => {
    const port = await basePort(9);
    const child = dev("--sites", "3", "--latency", "40ms", "--base-port", String(port));
    await child.until((text) => /^ready; pids: /m.test(text), 4 * START_MS_MAX);
    const pids = await ready(child);
    const { program, args } = holdfastCommand();
    const shows = (pattern: RegExp) => async () =>
      pattern.test(
        (await run(program, [...args, "health", `--endpoints=127.0.0.1:${port}`])).stdout,
      );
    await poll("the zones", shows(/^site3 +m3 +the cluster survives: 2 of 3/m), 4 * START_MS_MAX);
    process.kill(pids.get("m3") ?? assert.fail("no m3"), "SIGKILL");
    await poll(
      "the loss",
      shows(/^site2 +m2 +the quorum is lost.*\nsite3 +m3 /m),
      4 * START_MS_MAX,
    );
    assert.equal(await child.end("SIGTERM"), 0);
  });

  test("--data-dir: the directory is kept, and starts the same cluster again", {
    skip: SKIP_UNLESS_LONG,
  }, async () => {
    const directory = join(temporaryDirectory("dev"), "cluster");
    const port = await basePort(2);
    const parts = ["--members", "1", "--base-port", String(port), "--data-dir", directory];
    const first = dev(...parts);
    await ready(first);
    assert.equal((await etcdctl({ address: `127.0.0.1:${port}` }, ["put", "k", "v"])).code, 0);
    assert.equal(await first.end("SIGINT"), 0);
    const again = dev("--data-dir", directory);
    await ready(again);
    const { stdout } = await etcdctl({ address: `127.0.0.1:${port}` }, ["get", "k"]);
    assert.equal(stdout, "k\nv\n");
    assert.equal(await again.end("SIGTERM"), 0);
    assert.ok(existsSync(join(directory, "m1", "member")));
  });

  test("dev: the README's demonstration → the corrupt member is repaired, and no write fails", async () => {
    const script = commandsUnder("README.md", "Watch it repair a member");
    const env = { HOLDFAST: "holdfast", BASE_PORT: String(await basePort(6)) };
    const shell = new Shell(temporaryDirectory("readme"), env);
    const { code, stdout, stderr } = await shell.run(`cd ${ROOT} && ${script}`, 180_000);
    assert.equal(code, 0, stdout + stderr);
    assert.match(stdout, /counted by result\n *\d+ OK\n==/);
    const events = [...stdout.matchAll(/Z {2}m2 {2}(\w+):/g)].map(([, kind]) => kind);
    assert.deepEqual(events, ["damage", "quarantined", "replaced", "healed"]);
    assert.match(stdout, /own store\nhello$/m);
    const hashes = [...stdout.matchAll(/^127\.0\.0\.1:\d+, (\d+)/gm)].map(([, hash]) => hash);
    assert.deepEqual([hashes.length, new Set(hashes).size], [3, 1], stdout);
  });

  test("dev: its output is closed → it stops without a stack trace", async () => {
    const shell = new Shell(temporaryDirectory("closed"));
    const line = `holdfast dev --members 1 --base-port ${await basePort(2)} </dev/null | true`;
    const { code, stderr } = await shell.run(line, 120_000);
    assert.deepEqual([code, stderr], [0, ""]);
  });

  test("dev: killed with SIGKILL → its members exit too", async () => {
    const port = await basePort(2);
    const child = dev("--members", "1", "--base-port", String(port));
    const pids = await ready(child);
    await child.end("SIGKILL");
    await poll("the member ends", () => !isAlive(pids.get("m1") ?? 0));
    const directory = /data and logs in (\S+) /.exec(child.stdout)?.[1] ?? "";
    assert.ok(existsSync(directory), "what was not stopped is left to be looked at");
    rmSync(directory, { recursive: true });
  });

  test("--kill-leader-every: repeatedly kills and restarts the leader", {
    skip: SKIP_UNLESS_LONG,
  }, async () => {
    const port = await basePort(6);
    const child = dev("--base-port", String(port), "--kill-leader-every", "2");
    await ready(child);
    await child.until(
      (text) => (text.match(/killing the leader/g) ?? []).length >= 2,
      START_MS_MAX,
    );
    await child.until((text) => text.includes("restarted (pid"), START_MS_MAX);
    assert.equal(await child.end("SIGTERM"), 0);
  });

  test("dev: a port in use, or a flag value that members reject → an error message and exit code 1", async () => {
    const port = await basePort(2);
    const parts = ["--members", "1", "--base-port", String(port)];
    const first = dev(...parts);
    await ready(first);
    const { program, args } = holdfastCommand();
    const second = await run(program, [...args, "dev", ...parts]);
    assert.deepEqual(
      [second.code, second.stderr],
      [1, `holdfast dev: port ${port} is in use; choose another --base-port\n`],
    );
    await first.end("SIGTERM");
    const wrong = await run(program, [
      ...args,
      "dev",
      ...parts,
      "--",
      "--heartbeat-interval",
      "900",
    ]);
    assert.equal(wrong.code, 1);
    assert.match(
      wrong.stdout,
      /m1 exited unexpectedly \(exit code 1\): .*--election-timeout\[1000ms\]/,
    );
  });

  // Regression: `dev` printed only the last line of the member's usage text, "Show all flags."
  test("dev: an unknown member flag → shows the error, not the usage text after it", async () => {
    const { program, args } = holdfastCommand();
    const port = String(await basePort(6));
    const wrong = await run(program, [...args, "dev", "--base-port", port, "--", "--nonsense"]);
    assert.equal(wrong.code, 1);
    assert.match(
      wrong.stdout,
      /exited unexpectedly \(exit code 2\): holdfast: flag provided but not/,
    );
  });
});
