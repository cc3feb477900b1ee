/** Backups of real processes in a real S3 server, reached through a proxy that injects faults. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, type TestContext, test } from "node:test";
import { connect } from "#client";
import { runUtl } from "#utl";
import { Fleet } from "../fleet/harness.ts";
import { etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import {
  holdfastCommand,
  http,
  poll,
  run,
  type Server,
  start,
  type StartOptions,
  temporaryDirectory,
} from "../../support/harness/process.ts";
import {
  type S3Server,
  SECRET_KEY,
  skipWithoutS3,
  startS3,
  startS3Proxy,
} from "../../support/harness/s3.ts";

describe("backups in a bucket", {
  skip: skipWithoutS3 || etcdBinaries().skip,
}, () => {
  let s3: S3Server;
  before(async () => {
    s3 = await startS3();
  });
  after(() => s3.stop());

  async function setUp(t: TestContext) {
    const proxy = await startS3Proxy(s3.url);
    t.after(() => proxy.stop());
    const bucket = await s3.createBucket();
    const directory = temporaryDirectory("bucket");
    const member = async (flags: string[], more: StartOptions = {}): Promise<Server> => {
      const server = await start("holdfast", { env: proxy.env, flags, ...more });
      t.after(() => server.dispose());
      return server;
    };
    /** Resolves when the backups reach `revision`. */
    const archived = (revision: number) =>
      poll(`a backup of revision ${revision}`, async () =>
        (await s3.keys(bucket)).some((key) => key.includes(`_r${revision}_`)),
      );
    return { proxy, bucket, location: `s3://${bucket}/prod`, directory, member, archived };
  }

  function makeKey(path: string): string {
    execFileSync("age-keygen", ["-o", path], { stdio: "ignore" });
    return execFileSync("age-keygen", ["-y", path], { encoding: "utf8" }).trim();
  }

  async function utl(env: Readonly<Record<string, string>>, ...args: string[]) {
    const output = { stdout: "", stderr: "" };
    const code = await runUtl(args, {
      env,
      stdout: (text) => void (output.stdout += text),
      stderr: (text) => void (output.stderr += text),
    });
    return { code, ...output };
  }

  test("bucket: encrypted backups restore with either key and with stock tools; bad input changes nothing", async (t) => {
    const { proxy, bucket, location, directory, member, archived } = await setUp(t);
    const [first = "", second = "", wrong = ""] = ["1", "2", "3"].map((n) => join(directory, n));
    const recipients = [first, second].map((path) => `--backup-encrypt-to=${makeKey(path)}`);
    makeKey(wrong);
    proxy.inject(/^PUT .*\.db/, { kind: "error", status: 503, code: "SlowDown" });
    proxy.inject(/^PUT .*\.wal/, { kind: "lose-response" });
    const flags = [`--backup-location=${location}`, "--backup-log-period=100ms", ...recipients];
    const server = await member(flags);
    using client = connect({ endpoints: [server.address] });
    await archived(1);
    for (const revision of [2, 3, 4]) {
      await client.kv.put(`key ${revision}`, "a secret value");
      await archived(revision);
    }
    const variables = (await http(`${server.url}/debug/vars`)).body;
    assert.equal((await server.stop()).code, 0);
    assert.ok(!(server.log + variables).includes(SECRET_KEY));
    const keys = (await s3.keys(bucket)).filter(
      (key) => !/_lineage_i\d+_[a-z-]+_b\d+\.json$/.test(key),
    );
    assert.ok(keys.every((key) => /^prod\/.*\.(db|wal)\.zst\.age$/.test(key)));
    const urlOf = (part: string): string => keys.find((key) => key.includes(part)) ?? "?";

    const target = join(directory, "restored");
    const restore = (args: string[], env = proxy.env) =>
      utl(env, "snapshot", "restore", "--from", location, "--data-dir", target, ...args);
    const refused = async (args: string[], message: RegExp, env = proxy.env) => {
      const { code, stderr } = await restore(args, env);
      assert.equal(code, 1);
      assert.match(stderr.trim().split("\n").at(-1) ?? "", message);
      assert.equal(existsSync(target), false);
    };
    await refused([], /s3:.*\.db\.zst\.age is encrypted; .*--identity/);
    await refused(["--identity", wrong], /s3:.*\.db\.zst\.age is encrypted to another key/);
    proxy.inject(/^GET .*_r3_/, { kind: "error", status: 403, code: "AccessDenied" });
    await refused(["--identity", first], /cannot read s3:.*_r3_.*s3:GetObject/);
    const middle = `/${bucket}/${urlOf("_r3_")}`;
    const bytes = await s3.call("GET", middle);
    await s3.call("PUT", middle, bytes.subarray(0, -1));
    await refused(["--identity", first], /s3:.*_r3_.* is corrupt, truncated/);
    await s3.call("DELETE", middle);
    await refused(["--identity", first], /are missing from s3:.*--to-revision 2/);
    await s3.call("PUT", middle, bytes);
    proxy.inject(/^GET .*\.db/, { kind: "cut", afterBytes: 100 });
    // As a process, which must pass its AWS_* variables on.
    const { program, args } = holdfastCommand();
    const command = ["utl", "snapshot", "restore", "--from", location, "--data-dir", target];
    const identities = ["--identity", wrong, "--identity", second];
    const options = { env: { ...proxy.env }, deadlineMs: 120_000 };
    const restored = await run(program, [...args, ...command, ...identities], options);
    assert.match(restored.stderr, /restored snapshot.*"keys": ?3/);

    const snapshot = join(directory, "snapshot.db");
    const input = await s3.call("GET", `/${bucket}/${urlOf(".db")}`);
    writeFileSync(
      snapshot,
      execFileSync("sh", ["-c", 'age -d -i "$0" | zstd -d', first], { input }),
    );
    const { etcdutl } = etcdBinaries();
    const stock = await run(etcdutl, [
      "snapshot",
      "restore",
      snapshot,
      "--data-dir",
      `${target}.etcd`,
    ]);
    assert.equal(stock.code, 0, stock.stderr);
  });

  test("bucket: --initial-restore-from never takes an unreachable bucket for an empty one", {
    skip: SKIP_UNLESS_LONG,
  }, async (t) => {
    const { proxy, location, directory, member, archived } = await setUp(t);
    const key = join(directory, "key.txt");
    const flags = [`--backup-location=${location}`, "--backup-log-period=100ms"];
    const lost = await member([...flags, `--backup-encrypt-to=${makeKey(key)}`]);
    using writer = connect({ endpoints: [lost.address] });
    await writer.kv.put("kept", "1");
    await archived(2);
    await lost.kill();

    const dataDirectory = join(directory, "data");
    const refuses = async (from: string, message: RegExp): Promise<void> => {
      const options = { dataDirectory, isReadyAwaited: false };
      const server = await member([`--initial-restore-from=${from}`], options);
      assert.equal((await server.exited).code, 1);
      assert.match(server.log, message);
    };
    await refuses("s3://no-such-bucket/prod", /cannot list s3:..no-such-bucket/);
    proxy.inject(/^GET/, { kind: "error", status: 403, code: "AccessDenied" });
    await refuses(location, /cannot list s3:.*s3:ListBucket/);
    await refuses(location, /is encrypted; .* --initial-restore-identity/);
    const restoring = [`--initial-restore-from=${location}`, `--initial-restore-identity=${key}`];
    const server = await member(restoring, { dataDirectory });
    using reader = connect({ endpoints: [server.address] });
    assert.equal((await reader.kv.get("kept")).count, 1);
  });

  test("bucket: a full one shows in health and the metrics, and a silent one holds up no write or shutdown", {
    skip: SKIP_UNLESS_LONG,
  }, async (t) => {
    const { proxy, location, member, archived } = await setUp(t);
    proxy.inject(/^PUT/, { kind: "error", status: 403, code: "QuotaExceeded" }, Infinity);
    const server = await member([`--backup-location=${location}`, "--backup-log-period=100ms"]);
    using client = connect({ endpoints: [server.address] });
    const failing = (value: number) =>
      poll(`holdfast_backup_failing ${value}`, async () =>
        (await http(`${server.url}/metrics`)).body.includes(`\nholdfast_backup_failing ${value}`),
      );
    await failing(1);
    const { program, args } = holdfastCommand();
    const health = await run(program, [...args, "health", "-wjson", "--endpoints", server.address]);
    assert.match(
      health.stdout,
      /"state":"backup-failing".*its backups fail: cannot write s3:.*QuotaExceeded/s,
    );
    assert.equal((await http(`${server.url}/readyz`)).status, 200);
    proxy.heal();
    await failing(0);
    await client.kv.put("key", "1");
    await archived(2);

    proxy.inject(/./, { kind: "hang" }, Infinity);
    const count = proxy.requests.length;
    await poll("an upload hangs", async () => {
      await client.kv.put("key", "2");
      return proxy.requests.length > count;
    });
    await client.kv.put("key", "3");
    assert.equal((await server.stop()).code, 0);
    assert.equal(server.tail(5).match(/"level":"(fatal|error|warn)"/g)?.length, 1);
    assert.match(server.tail(5), /"warn".*stopping without archiving the last WAL entries/);
  });

  test("bucket: a fleet waits while it is unreachable, and bootstraps once it is known to be empty", {
    skip: SKIP_UNLESS_LONG,
  }, async (t) => {
    const { proxy, location, archived } = await setUp(t);
    proxy.inject(/./, { kind: "error", status: 403, code: "AccessDenied" }, Infinity);
    const fleet = await Fleet.create(t, 1, ["--bootstrap-expect=1"]);
    fleet.host(1).launch({ flags: [`--backup-location=${location}`], env: proxy.env });
    await fleet.until("it waits", ({ plan }) =>
      /can tell whether backups exist: cannot list s3:/.test(plan.text),
    );
    proxy.heal();
    await fleet.settled(1);
    await archived(1);
  });
});
