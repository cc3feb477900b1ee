/** /debug/pprof/ on a real member. The long suite reads the profiles with `go tool pprof`. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { type TestContext, test } from "node:test";
import { gunzipSync } from "node:zlib";
import { Profile } from "pprof-format";
import { AuthClient } from "../../support/harness/auth.ts";
import { METHODS, TestClient } from "../../support/harness/client.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  poll,
  run,
  type Server,
  start,
  temporaryDirectory,
} from "../../support/harness/process.ts";

const PAGES = ["", "/", "/profile?seconds=1", "/heap", "/allocs?seconds=1", "/cmdline", "/mutex"];

async function startWithPprof(t: TestContext, ...more: string[]): Promise<Server> {
  const server = await start("holdfast", { flags: ["--enable-pprof", ...more] });
  t.after(() => server.dispose());
  return server;
}

async function get(server: Server, page: string, init: RequestInit = {}) {
  const response = await fetch(`${server.url}/debug/pprof${page}`, init);
  const bytes = Buffer.from(await response.arrayBuffer());
  return { status: response.status, bytes, text: `${response.status} ${bytes.toString()}` };
}

/** Sends puts for as long as `work` takes. */
async function underLoad<T>(server: Server, work: Promise<T>): Promise<T> {
  const client = new TestClient(server.address);
  const put = () =>
    client.must(METHODS.put, { key: Buffer.from("k"), value: Buffer.alloc(20_000) });
  const state = { isDone: false };
  const done = work.finally(() => (state.isDone = true));
  while (!state.isDone) await Promise.all(Array.from({ length: 20 }, put));
  client.close();
  return done;
}

test("pprof: a member with --enable-pprof (HT-09)", async (t) => {
  const metrics = `http://127.0.0.1:${await freePort()}`;
  const server = await startWithPprof(t, "--bcrypt-cost=4", `--listen-metrics-urls=${metrics}`);
  const read = async (page: string): Promise<readonly string[]> => {
    const { status, bytes, text } = await get(server, page);
    assert.equal(status, 200, text);
    return Profile.decode(gunzipSync(bytes)).stringTable.strings;
  };

  await t.test("pprof: each profile has its type and the member's functions", async () => {
    assert.ok((await read("/heap?gc=1")).includes("inuse_space"));
    const both = Promise.all([read("/profile?seconds=1"), read("/allocs?seconds=1")]);
    const [cpu, allocs] = await underLoad(server, both);
    assert.ok(cpu.includes("cpu") && !cpu.includes("(idle)") && allocs.includes("alloc_space"));
    for (const strings of [cpu, allocs])
      assert.match(strings.join("\n"), /^\S+ [\w.-]+\.[jt]s:\d+$/m);
    assert.equal((await get(server, "/heap")).status, 200);
    assert.doesNotMatch(server.log, /Debugger listening/);
  });

  await t.test("pprof: other pages and bad parameters → a clear answer", async () => {
    for (const [page, answer] of [
      ["/", /^200 .*profile\?seconds=30/s],
      ["/cmdline", /^200 .*\0--enable-pprof\0/],
      ["/goroutine?debug=2", /^501 only Go programs have "goroutine"/],
      ["/trace", /^501 /],
      ["/nothing", /^404 unknown profile/],
      ["/profile?seconds=301", /^400 seconds: use a whole number from 1 to 300/],
      ["/profile?seconds=0", /^400 /],
      ["/allocs?seconds=1e1", /^400 .* to 30$/m],
      ["/heap?seconds=5", /^400 .*-diff_base/],
      ["/heap?debug=1", /^400 debug/],
    ] as const) {
      assert.match((await get(server, page)).text, answer);
    }
    assert.equal((await fetch(`${metrics}/debug/pprof/heap`)).status, 404);
  });

  await t.test("pprof: one CPU profile at a time, which ends when its client leaves", async () => {
    const client = new AbortController();
    const both = [1, 2].map(() => get(server, "/profile?seconds=300", { signal: client.signal }));
    assert.match((await Promise.race(both)).text, /^409 a CPU profile is being taken/);
    client.abort();
    await Promise.allSettled(both);
    await poll("a profile", async () => (await get(server, "/profile?seconds=1")).status === 200);
  });

  const auth = new AuthClient(server.address);
  t.after(() => auth.close());
  await auth.addUser("reader");
  const root = { headers: { authorization: await auth.enable() } };

  await t.test("pprof: with authentication on → only for root", async () => {
    const as = (pair: string) => ({ headers: { authorization: `Basic ${btoa(pair)}` } });
    for (const page of PAGES) {
      assert.match((await get(server, page)).text, /^401 permission denied/);
      assert.match((await get(server, page, as("reader:reader-secret"))).text, /^403 permission/);
      assert.equal((await get(server, page, as("root:wrong"))).status, 401);
    }
    assert.equal((await get(server, "/heap", as("root:root-secret"))).status, 200);
    assert.equal((await get(server, "/cmdline", root)).status, 200);
  });

  await t.test("pprof: the member stops → a running profile ends", async () => {
    const both = [1, 2].map(() => get(server, "/profile?seconds=300", root));
    assert.equal((await Promise.race(both)).status, 409);
    assert.equal((await server.stop()).code, 0);
    const texts = (await Promise.all(both)).map(({ text }) => text);
    assert.ok(texts.includes("503 the member is stopping\n"), texts.join());
  });
});

const skip = SKIP_UNLESS_LONG || (spawnSync("go", ["version"]).status !== 0 && "needs Go");

// Go compiles the tool at its first use, which takes a minute.
test("pprof: go tool pprof fetches and reads the profiles (HT-09)", { skip }, async (t) => {
  const options = { env: { PPROF_TMPDIR: temporaryDirectory("pprof") }, deadlineMs: 600_000 };
  assert.equal((await run("go", ["tool", "-n", "pprof"], options)).code, 0);
  const server = await startWithPprof(t);
  const pprof = async (page: string): Promise<string> => {
    const args = ["tool", "pprof", "-top", "-cum", `${server.url}/debug/pprof/${page}`];
    const { code, stdout, stderr } = await run("go", args, options);
    return code === 0 ? stdout : stderr;
  };
  for (const [page, type] of [
    ["profile?seconds=2", "cpu"],
    ["heap", "inuse_space"],
    ["allocs?seconds=1", "alloc_space"],
  ] as const) {
    const top = await underLoad(server, pprof(page));
    assert.ok(top.includes(`\nType: ${type}\n`), top);
    assert.match(top, /% +\S+ [\w.-]+\.[jt]s:\d+$/m);
  }
  assert.match(await pprof("mutex"), /only Go programs have "mutex"/);
});
