/** The store against a real S3 server, through a proxy that injects faults. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { after, before, describe, test, type TestContext } from "node:test";
import type { ObjectStore } from "#io";
import { ThreadMonitor } from "#thread";
import { chunksOf, openStore, readAll } from "../../../test/support/fixtures/s3-store.ts";
import { SKIP_UNLESS_LONG } from "../../../test/support/harness/long-suite.ts";
import { poll, ROOT } from "../../../test/support/harness/process.ts";
import {
  type S3Server,
  skipWithoutS3,
  startS3,
  startS3Proxy,
} from "../../../test/support/harness/s3.ts";
import type { S3Options } from "./store.ts";
import { openThreadS3Store } from "./thread-store.ts";

const MIB = 1024 * 1024;
/** Two parts. */
const LARGE = randomBytes(8 * MIB + 1000);
const SMALL = LARGE.subarray(0, 200_000);
const PART = /^PUT .*partNumber=/;
const LONG = { skip: SKIP_UNLESS_LONG };
const COMPLETE = /^POST .*uploadId=/;

/** As in a member. Only a test with a clock of its own runs the store on this thread. */
function onThread(url: string, options: S3Options): ObjectStore {
  return openThreadS3Store(url, options, new ThreadMonitor({ warn: (text) => assert.fail(text) }));
}

describe("s3 store", { skip: skipWithoutS3 }, () => {
  let server: S3Server;
  let bucket: string;
  let prefixes = 0;
  before(async () => {
    server = await startS3();
    bucket = await server.createBucket();
  });
  after(() => server.stop());

  async function setUp(t: TestContext, options: Partial<S3Options> = {}, inBucket = bucket) {
    const proxy = await startS3Proxy(server.url);
    prefixes += 1;
    const path = `${inBucket}/test-${prefixes}`;
    const env = { ...proxy.env, ...options.env };
    const store = openStore(
      t,
      `s3://${path}`,
      { ...options, env },
      options.clock ? undefined : onThread,
    );
    t.after(() => proxy.stop());
    const count = (pattern: RegExp): number =>
      proxy.requests.filter(({ method, url }) => pattern.test(`${method} ${url}`)).length;
    const unfinished = async (): Promise<string[]> => {
      const listing = String(await server.call("GET", `/${inBucket}?uploads=`));
      const pattern = new RegExp(`(?<=<Key>${path.split("/")[1]}/)[^<]+`, "g");
      return [...(listing.match(pattern) ?? [])].sort();
    };
    return { store, proxy, path, count, unfinished };
  }

  test("write, list, read and remove: any name round-trips", async (t) => {
    const { store } = await setUp(t);
    const names = [
      "a b+c",
      "100%25",
      "é日本😀",
      "q?x=1&y#z",
      "<'(*)!\">",
      "~=,;:@$",
      "empty",
    ].sort();
    for (const name of names)
      await store.write(`d +/${name}`, chunksOf(name === "empty" ? "" : name));
    await store.write("top", chunksOf("x"));
    assert.deepEqual(await store.list(""), {
      objects: [{ name: "top", bytes: 1 }],
      directories: ["d +"],
    });
    const { objects } = await store.list("d +");
    assert.deepEqual(
      objects.map(({ name }) => name),
      names,
    );
    assert.deepEqual((await store.list("d +", names[2])).objects, objects.slice(3));
    for (const name of names) {
      assert.equal(String(await readAll(store, `d +/${name}`)), name === "empty" ? "" : name);
      await store.remove(`d +/${name}`);
    }
    await store.remove("never written");
    assert.deepEqual(await store.list("d +"), { objects: [], directories: [] });
  });

  test("list: a folder made in a web console → no entry without a name", async (t) => {
    const { store, path } = await setUp(t);
    await server.call("PUT", `/${path}/`);
    assert.deepEqual(await store.list(""), { objects: [], directories: [] });
  });

  test("read: an offset → the rest, and nothing at or beyond the end", async (t) => {
    const { store } = await setUp(t);
    await store.write("o", chunksOf("0123456789"));
    const rests = await Promise.all([3, 10, 11].map((offset) => readAll(store, "o", offset)));
    assert.deepEqual(rests.map(String), ["3456789", "", ""]);
  });

  test("errors: a missing object is ENOENT, and a missing bucket is not", async (t) => {
    const { store, path } = await setUp(t);
    await assert.rejects(readAll(store, "gone"), {
      code: "ENOENT",
      message: new RegExp(`^cannot read s3://${path}/gone: HTTP 404 NoSuchKey`),
    });
    const absent = (await setUp(t, {}, "no-such-bucket")).store;
    const expected = { code: "EIO", message: /create the bucket/ };
    await assert.rejects(absent.list(""), expected);
    await assert.rejects(readAll(absent, "o"), expected);
    await assert.rejects(absent.remove("o"), expected);
  });

  test("errors: a wrong secret key → EACCES at once, even with a large body", async (t) => {
    const { store, proxy } = await setUp(t, { env: { AWS_SECRET_ACCESS_KEY: "wrong-secret" } });
    const expected = { code: "EACCES", message: /check the access key from the environment/ };
    await assert.rejects(store.list(""), expected);
    assert.equal(proxy.requests.length, 1);
    await assert.rejects(store.write("o", chunksOf(LARGE.subarray(0, 4 * MIB))), expected);
    assert.equal(proxy.requests.at(-1)?.headers.expect, "100-continue");
    assert.equal(proxy.requests.length, 2);
  });

  test("write: errors, cuts and lost responses at every step → the whole object", async (t) => {
    const { store, proxy, count } = await setUp(t);
    proxy.inject(/^POST .*uploads=/, { kind: "error", status: 503, code: "SlowDown" }, 2);
    proxy.inject(PART, { kind: "reset" });
    proxy.inject(PART, { kind: "error", status: 400, code: "RequestTimeout" });
    proxy.inject(/partNumber=2/, { kind: "lose-response" });
    const body = "\n  \n<?xml version='1.0'?><Error><Code>InternalError</Code></Error>";
    proxy.inject(COMPLETE, { kind: "respond", status: 200, body });
    proxy.inject(COMPLETE, { kind: "respond", status: 200, body: "  " });
    proxy.inject(COMPLETE, { kind: "lose-response" });
    await store.write("o", chunksOf(LARGE));
    assert.deepEqual([count(PART), count(COMPLETE)], [5, 4]);
    assert.ok(
      proxy.requests.every(({ method, headers }) => method !== "PUT" || headers["content-md5"]),
    );
    assert.ok((await readAll(store, "o")).equals(LARGE));
  });

  test("write: data damaged in transit → rejected by the service, and sent again", async (t) => {
    const { store, proxy } = await setUp(t);
    proxy.inject(/^PUT/, { kind: "corrupt" });
    await store.write("o", chunksOf(SMALL));
    assert.match(store.logged.join(), /BadDigest/);
    assert.ok((await readAll(store, "o")).equals(SMALL));
  });

  test("write: the upload was aborted by someone else → an error", LONG, async (t) => {
    const { store, proxy } = await setUp(t);
    proxy.inject(COMPLETE, { kind: "error", status: 404, code: "NoSuchUpload" });
    await assert.rejects(store.write("o", chunksOf(LARGE)), { code: "EIO", message: /aborted/ });
  });

  test("write: the source throws → its error, no object and no parts", async (t) => {
    const { store, unfinished } = await setUp(t);
    const failure = new Error("the source failed");
    async function* failing(data: Buffer): AsyncGenerator<Uint8Array> {
      yield data;
      throw failure;
    }
    for (const data of [SMALL, LARGE]) {
      await assert.rejects(store.write("o", failing(data)), (error) => error === failure);
    }
    assert.deepEqual([(await store.list("")).objects, await unfinished()], [[], []]);
  });

  test("write: a full bucket → the source is released and the upload aborted", async (t) => {
    const { store, proxy, unfinished } = await setUp(t);
    proxy.inject(PART, { kind: "error", status: 403, code: "QuotaExceeded" }, Infinity);
    let isReleased = false;
    async function* endless(): AsyncGenerator<Uint8Array> {
      try {
        for (;;) yield SMALL;
      } finally {
        isReleased = true;
      }
    }
    await assert.rejects(store.write("o", endless()), { code: "EIO", message: /free space/ });
    assert.deepEqual([isReleased, await unfinished()], [true, []]);
  });

  test("write: a silent service → at most four parts are taken; close aborts", LONG, async (t) => {
    const { store, proxy, count, unfinished } = await setUp(t);
    proxy.inject(PART, { kind: "hang" }, Infinity);
    let takenMib = 0;
    async function* endless(): AsyncGenerator<Uint8Array> {
      for (; ; takenMib += 1) yield LARGE.subarray(0, MIB);
    }
    const failed = assert.rejects(store.write("o", endless()), { code: "ECANCELED" });
    await poll("four parts are sent", () => count(PART) === 4);
    // Two more chunks are on their way to the thread.
    assert.deepEqual([takenMib, await unfinished()], [32 + 2, ["o"]]);
    await store.close();
    await failed;
    assert.deepEqual(await unfinished(), []);
  });

  test("close: calls that wait for the service, a retry or their source → all fail", async (t) => {
    const { store, proxy } = await setUp(t, { timing: { backoffMs: 600_000 } });
    proxy.inject(/^GET/, { kind: "hang" }, 2);
    proxy.inject(/^DELETE/, { kind: "error", status: 500, code: "InternalError" });
    async function* stuck(): AsyncGenerator<Uint8Array> {
      yield await new Promise<Buffer>(() => {});
    }
    const calls = [
      store.list(""),
      readAll(store, "o"),
      store.remove("o"),
      store.write("o", stuck()),
    ];
    const failed = calls.map((call) => assert.rejects(call, { code: "ECANCELED" }));
    await poll("all wait", () => proxy.requests.length === 3 && store.logged.length === 1);
    await store.close();
    await Promise.all(failed);
    await assert.rejects(store.list(""), { code: "ECANCELED" });
  });

  test("read: more cuts than attempts, each after progress → the whole object", async (t) => {
    const { store, proxy } = await setUp(t, { env: { AWS_MAX_ATTEMPTS: "2" } });
    await store.write("o", chunksOf(SMALL));
    proxy.inject(/^GET/, { kind: "cut", afterBytes: 10_000 }, 8);
    assert.ok((await readAll(store, "o", 5)).equals(SMALL.subarray(5)));
    const { headers } = proxy.requests.at(-1) ?? assert.fail();
    assert.equal(headers.range, "bytes=80005-");
    assert.match(headers["if-match"] ?? "", /^"\w+"$/);
  });

  test("stalls: silence before or within a response → retried", async (t) => {
    const { store, proxy } = await setUp(t, {
      timing: { stallMs: 300 },
      env: { AWS_MAX_ATTEMPTS: "50" },
    });
    proxy.inject(/^PUT/, { kind: "hang" });
    proxy.inject(/^GET/, { kind: "stall", afterBytes: 1000 });
    await store.write("o", chunksOf(SMALL));
    assert.ok((await readAll(store, "o")).equals(SMALL));
    assert.match(store.logged.join("\n"), /"PUT".*silent for 0.3 s[^]*"GET".*silent for 0.3 s/);
  });

  test("read: the object is replaced before a resumption → an error, never a mix", async (t) => {
    const { store, proxy, path } = await setUp(t);
    await store.write("o", chunksOf(SMALL));
    // A cut that overtakes the first bytes is retried, and that attempt must not get them all.
    proxy.inject(/^GET/, { kind: "cut", afterBytes: 1000 }, Infinity);
    const chunks = store.read("o")[Symbol.asyncIterator]();
    await chunks.next();
    await server.call("PUT", `/${path}/o`, LARGE.subarray(1, 200_001));
    proxy.heal();
    await assert.rejects(async () => {
      while ((await chunks.next()).done !== true);
    }, /replaced while it was being read/);
  });

  test("retries: a lasting error → fails after AWS_MAX_ATTEMPTS", async (t) => {
    const { store, proxy } = await setUp(t, { env: { AWS_MAX_ATTEMPTS: "3" } });
    proxy.inject(/./, { kind: "respond", status: 502, body: "<html>Bad Gateway" }, Infinity);
    await assert.rejects(store.list(""), { code: "EIO", message: /HTTP 502; .*\(3 attempts\)$/ });
    assert.equal(proxy.requests.length, 3);
  });

  test("clock skew: hours in either direction → corrected once, with a warning", async (t) => {
    for (const hours of [-30, 2]) {
      const clock = { wallMs: () => Date.now() + hours * 3_600_000, monotonicMs: () => 0 };
      const { store, proxy } = await setUp(t, { clock });
      await store.write("o", chunksOf("x"));
      assert.equal(String(await readAll(store, "o")), "x");
      assert.equal(proxy.requests.length, 3);
      assert.match(store.logged.join(), /clock differs/);
    }
  });

  test("removeUnfinished: aborts the uploads in that directory only", async (t) => {
    const { store, path, unfinished } = await setUp(t);
    for (const name of ["a/1", "a/2", "a/deeper/3", "ab/4"]) {
      await server.call("POST", `/${path}/${name}?uploads=`);
    }
    await store.write("a/1", chunksOf("kept"));
    await store.removeUnfinished("a");
    assert.deepEqual(await unfinished(), ["a/deeper/3", "ab/4"]);
    assert.equal(String(await readAll(store, "a/1")), "kept");
  });

  test("Object Lock: writes carry the checksum that it requires", LONG, async (t) => {
    const { store, proxy } = await setUp(t, {}, await server.createBucket({ isLocked: true }));
    await store.write("small", chunksOf(SMALL));
    await store.write("large", chunksOf(LARGE));
    assert.equal((await store.list("")).objects.length, 2);
    const puts = proxy.requests.filter(({ method }) => method === "PUT");
    assert.deepEqual(
      puts.map(({ headers }) => headers["content-md5"]?.length),
      [24, 24, 24],
    );
  });

  test("the manual's IAM policy → every operation works, under its prefix only", async (t) => {
    const page = readFileSync(`${ROOT}/docs/operating/backup.md`, "utf8");
    const [policy = ""] = /(?<=```json\n)[^`]*"Statement"[^`]*/.exec(page) ?? [];
    const ours = policy.replaceAll("my-backups", bucket).replace("/prod/", "/allowed/");
    const env = { ...server.env, ...(await server.credentialsFor(JSON.parse(ours) as object)) };
    const store = openStore(t, `s3://${bucket}/allowed`, { env });
    await server.call("POST", `/${bucket}/allowed/unfinished?uploads=`);
    await store.removeUnfinished("");
    assert.doesNotMatch(String(await server.call("GET", `/${bucket}?uploads=`)), /allowed/);
    await store.write("o", chunksOf("x"));
    assert.equal(String(await readAll(store, "o")), "x");
    await store.remove("o");
    assert.deepEqual((await store.list("")).objects, []);
    const outside = openStore(t, `s3://${bucket}/other`, { env });
    await assert.rejects(outside.write("o", chunksOf("x")), { code: "EACCES" });
  });

  test("a session whose policy forbids deletion → only remove fails, with EACCES", async (t) => {
    const Action = ["s3:ListBucket", "s3:GetObject", "s3:PutObject"];
    const Statement = [{ Effect: "Allow", Action, Resource: ["arn:aws:s3:::*"] }];
    const env = await server.credentialsFor({ Version: "2012-10-17", Statement });
    const { store } = await setUp(t, { env });
    await store.write("o", chunksOf("x"));
    await assert.rejects(store.remove("o"), { code: "EACCES", message: /allow s3:DeleteObject/ });
    assert.equal(String(await readAll(store, "o")), "x");
  });
});
