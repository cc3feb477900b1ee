/** `ctl top --by` against a real member: every client API is counted, and counted once. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "#client";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { ctl, CtlRun } from "../../support/harness/ctl.ts";
import { poll } from "../../support/harness/process.ts";

type Counts = Record<string, number | string>;

test("top --by", async (t) => {
  const flags = ["--enable-v2", "--warning-unary-request-duration=1ns"];
  const cluster = await ProcessCluster.start("holdfast", { members: 1, flags });
  const { clientUrl, address, server } = cluster.member(0);
  const client = connect({ endpoints: [address] });
  t.after(() => {
    client.close();
    return cluster.dispose();
  });
  const endpoints = `--endpoints=${address}`;
  const base64 = (text: string): string => Buffer.from(text).toString("base64");
  const post = async (path: string, body: object): Promise<Record<string, string>> => {
    const init = { method: "POST", body: JSON.stringify(body) };
    return (await (await fetch(`${clientUrl}/v3/${path}`, init)).json()) as Record<string, string>;
  };
  const rows = async (by: string): Promise<Counts[]> => {
    const page = await fetch(`${clientUrl}/health/load?by=${by}&seconds=3600`);
    return ((await page.json()) as { rows: Counts[] }).rows;
  };
  /** Waits until the prefix's row has these counts, and returns it. */
  const counted = async (prefix: string, counts: Counts): Promise<Counts> => {
    let row: Counts = {};
    await poll(`${prefix} has ${JSON.stringify(counts)}`, async () => {
      row = (await rows("prefix")).find(({ name }) => name === prefix) ?? {};
      return Object.entries(counts).every(([name, count]) => row[name] === count);
    });
    return row;
  };

  await t.test("slow-request log: names the client and the key range", async () => {
    await client.kv.get("/slow/", { prefix: true });
    await server.says(/"user":"127.0.0.1".*KV\/Range","key":"\/slow\/","range-end":"\/slow0"/);
  });

  await t.test("gRPC, the gateway, locks, v2 and watches → each counted once", async () => {
    const v2Wait = await fetch(`${clientUrl}/v2/keys/old?wait=true&recursive=true&stream=true`);
    const watch = client.watch("/watched/", { prefix: true, startRevision: 1 });
    const value = "v".repeat(100_000);
    await client.kv.put("/grpc/a", value);
    await client.kv.get("/grpc/", { prefix: true });
    await post("kv/put", { key: base64("/gateway/a"), value: base64(value) });
    await post("kv/range", { key: base64("/gateway/a") });
    await post("kv/put", { key: base64("/gateway/a"), lease: 5 });
    const puts = ["a", "b"].map((name) => ({ requestPut: { key: base64(`/watched/${name}`) } }));
    await post("kv/txn", { success: puts });
    await post("lock/unlock", await post("lock/lock", { name: base64("mutex") }));
    await fetch(`${clientUrl}/v2/keys/old/a?value=1`, { method: "PUT" });

    const grpc = await counted("/grpc/", { requests: 2, failed: 0 });
    const gateway = await counted("/gateway/", { requests: 3, failed: 1 });
    for (const bytes of [grpc, gateway].flatMap(({ bytesIn, bytesOut }) => [bytesIn, bytesOut])) {
      assert.equal(Math.round(Number(bytes) / 1000), 100);
    }
    await counted("mutex/", { requests: 2 });
    await counted("/watched/", { requests: 2, watches: 1, events: 2 });
    await counted("/old/", { requests: 2, watches: 1, events: 1 });
    watch.cancel();
    await v2Wait.body?.cancel();
    await counted("/watched/", { watches: 0 });
    await counted("/old/", { watches: 0 });
  });

  await t.test("piped or as JSON → one page", async () => {
    const top = (...words: string[]) => ctl([endpoints, "top", "--window=1h", ...words]);
    const { stdout } = await top("--by=prefix", "--sort=events");
    assert.match(stdout, /1 of 1 members; sorted by events\n\nPREFIX .*\n\/watched\/ /);
    const json = JSON.parse((await top("--by=client", "-w", "json")).stdout);
    assert.equal(json.rows[0].name, "127.0.0.1");
    assert.match((await top("--by=client", "--ago=1s")).stderr, /add up to at most 1h/);
    assert.match((await top("--by=client", "--sort=size")).stderr, /--sort must be one of/);
    assert.match((await top()).stderr, /--window needs --by client or --by prefix/);
  });

  await t.test("on a terminal → keys change the grouping and the order, and quit", async () => {
    let type = (_: string): void => {};
    const options = { isTerminal: true, typed: (given: typeof type) => void (type = given) };
    const run = new CtlRun([endpoints, "top", "--by=client", "--interval=1h"], options);
    await run.until((text) => text.includes("CLIENT"));
    type("bs");
    await run.until((text) => /sorted by wait\n\nPREFIX/.test(text));
    type("q");
    assert.equal((await run.ended).code, 0);
  });
});
