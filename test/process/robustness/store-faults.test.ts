/** Fails the system calls on a real store's files, with strace. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, readFileSync, rmSync } from "node:fs";
import { describe, test, type TestContext } from "node:test";
import { METHODS, TestClient } from "../../support/harness/client.ts";
import { FrozenDisk } from "../../support/harness/frozen-disk.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import {
  Background,
  poll,
  ROOT,
  run,
  start,
  temporaryDirectory,
} from "../../support/harness/process.ts";
import { assertWhole, STORE_WORKLOAD, writeBatches } from "./store-workload.ts";

const WAIT_TIMEOUT_MS = 180_000;
/** At how many points each system call fails, whatever the long suite's `--scale`. */
const POINTS_MAX = 30;
const WRITES = "pwrite64,pwritev,writev";
const skip =
  SKIP_UNLESS_LONG ||
  FrozenDisk.missing() ||
  (spawnSync("strace", ["true"]).status !== 0 && "strace cannot run");

/** How often each system call occurs in the thread that makes it most, as strace counts. */
function callsIn(trace: string): Map<string, number> {
  const byThread = Map.groupBy(trace.matchAll(/^\d+ +(\w+)\(/gm), ([start]) => start);
  const rising = [...byThread.values()].sort((a, b) => a.length - b.length);
  return new Map(rising.map((calls) => [calls[0]![1]!, calls.length]));
}

/** A running member, on whose store file `calls` fail from now on. */
async function failingMember(t: TestContext, calls: string, code: string, flags: string[] = []) {
  const server = await start("holdfast", { flags });
  const client = new TestClient(server.address);
  t.after(() => client.close());
  t.after(() => server.dispose());
  const file = `${server.dataDirectory}/member/store/data-000001.mdb`;
  const tracer = new Background("strace", [
    "-f",
    `-p${server.pid}`,
    `-P${file}`,
    `--trace=${calls}`,
    `--inject=${calls}:error=${code}`,
  ]);
  await poll("strace has attached", () => tracer.stderr.includes("attached"));
  return { server, client };
}

describe("store faults", { skip }, () => {
  test("store: each of its system calls fails → an error or none, never a crash, and every durable batch stays", async (t) => {
    const [original, root] = [temporaryDirectory("store"), temporaryDirectory("faults")];
    const [directory, trace] = [`${root}/store`, `${root}/trace`];
    await writeBatches(original, 3, false);
    const files = ["1.mdb", "2.mdb", "2.mdb.tmp"].flatMap((end) => [
      `/data-00000${end}`,
      `/data-00000${end}-lock`,
    ]);
    const paths = ["", "/in-use", ...files].map((name) => `-P${directory}${name}`);
    const traced = async (...options: string[]) => {
      rmSync(directory, { recursive: true, force: true });
      cpSync(original, directory, { recursive: true });
      const program = [process.execPath, STORE_WORKLOAD, directory, "9"];
      const words = ["-f", "--seccomp-bpf", `-o${trace}`, ...paths, ...options, ...program];
      const result = await run("strace", words, {
        deadlineMs: WAIT_TIMEOUT_MS,
        env: { UV_THREADPOOL_SIZE: "1" },
      });
      return { ...result, calls: readFileSync(trace, "utf8") };
    };
    const counts = callsIn((await traced("--trace=%file,%desc")).calls);
    assert.ok(counts.has("fdatasync"));
    // A growing map is checked by a call before LMDB's own, so only a lasting failure is caught.
    counts.set("mmap", 2);
    for (const [call, count] of counts) {
      const tries = Math.min(count, POINTS_MAX);
      for (let at = 0; at < tries; at += 1) {
        const when = 1 + Math.round((at * (count - 1)) / Math.max(1, tries - 1));
        await t.test(`${call} ${when} of ${count}`, async () => {
          const { code, stdout, stderr, calls } = await traced(
            `--trace=${call}`,
            `--inject=${call}:error=EIO:when=${when}`,
          );
          if (when === 1) assert.match(calls, /INJECTED/);
          assert.ok(
            code === 0 || (code === 1 && /^rejected: /m.test(stderr)),
            `exit ${code}: ${stderr}`,
          );
          if (/sync/.test(call) && calls.includes("INJECTED"))
            assert.match(stderr, /BackendFailed/);
          await assertWhole(directory, `3\n${stdout}`);
        });
      }
    }
  });

  for (const [calls, code, text] of [
    ["mmap", "ENOMEM", /limit on address space/],
    [WRITES, "EIO", /cannot write .* \(EIO\)/],
    ["fdatasync", "ENOSPC", /no space left/],
  ] as const) {
    test(`member: ${calls} on its store gives ${code} → exit 1, with the cause in a whole log line`, async (t) => {
      const { server, client } = await failingMember(t, calls, code, [
        "--backend-batch-interval=100ms",
      ]);
      await poll("it exits", async () => {
        await client.call(METHODS.put, { key: Buffer.from("k"), value: Buffer.alloc(500_000) });
        return server.hasExited;
      });
      assert.equal((await server.exited).code, 1, server.tail());
      assert.match(server.tail(), text);
      assert.doesNotMatch(server.log, /.{"level"/);
    });
  }

  test("store: a write fails in a commit of over 1 GiB → a disk error, not corruption", async () => {
    const directory = temporaryDirectory("large");
    await writeBatches(directory, 1, false);
    // Rows of one page each: LMDB writes early once a transaction has 131 072 such pages.
    const script = `
      import { openLmdbBackend } from "#backend";
      const backend = await openLmdbBackend({ directory: process.argv[1] });
      const value = Buffer.alloc(5000);
      for (let at = 0; at < 140000; at += 1) backend.put("key", Buffer.from(String(1e6 + at)), value);
      await backend.commit().catch(({ name, message }) => console.log(name, message));`;
    const options = [
      `-P${directory}/data-000001.mdb`,
      `--trace=${WRITES}`,
      `--inject=${WRITES}:error=EIO`,
    ];
    const program = [process.execPath, "--input-type=module", "-e", script, directory];
    const { stdout, stderr } = await run(
      "strace",
      ["-f", "--seccomp-bpf", ...options, ...program],
      { deadlineMs: WAIT_TIMEOUT_MS, cwd: ROOT },
    );
    assert.match(stdout, /^BackendFailed .* disk error/, stdout + stderr.slice(-500));
  });

  test("stop: the last commit fails → exit 1", async (t) => {
    const { server, client } = await failingMember(t, "fdatasync", "EIO", [
      "--backend-batch-interval=1h",
    ]);
    await client.must(METHODS.put, { key: Buffer.from("k") });
    assert.equal((await server.stop()).code, 1);
    assert.match(server.log, /received signal[^]*EIO/);
  });

  test("stop: the disk hangs → exit 1, and the log says so", async (t) => {
    const disk = FrozenDisk.make();
    t.after(() => disk.remove());
    const server = await start("holdfast", { dataDirectory: `${disk.path}/data` });
    t.after(() => server.kill());
    await disk.whileFrozen(async () => {
      server.signal("SIGTERM");
      await server.says("did not close in time");
    });
    assert.equal((await server.exited).code, 1);
  });
});
