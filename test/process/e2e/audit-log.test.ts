/** --audit-log on real servers. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { openSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { closeSync, createReadStream } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { connect } from "#client";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { ctl } from "../../support/harness/ctl.ts";
import {
  base64,
  fetchJson,
  gateway,
  type Json,
  openLines,
  v2,
} from "../../support/harness/http-api.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { atExit, http, poll, start, temporaryDirectory } from "../../support/harness/process.ts";

/** Every value and password in these tests contains this. */
const SECRET = "hush";
const value = base64(SECRET);

function parseLines(text: string): Json[] {
  return (text.match(/.*\n/g) ?? []).map((line) => JSON.parse(line));
}

const linesOf = (path: string): Json[] => parseLines(readFileSync(path, "utf8"));

function brief({ user = "-", operation, keys = [], path, targetUser, role, result }: Json): string {
  const named = keys.map(({ op, key }: Json) => `${op}:${key}`);
  return [user, operation, ...named, path, targetUser, role, result].filter(Boolean).join(" ");
}

test("audit log: changes, logins and denials over each API → a line each, and no secret", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const path = join(temporaryDirectory("audit"), "new", "audit.log");
  const flags = [`--audit-log=${path}`, "--enable-v2", "--bcrypt-cost=4"];
  const server = await start("holdfast", { flags });
  const client = connect({ endpoints: [server.address] });
  t.after(async () => {
    client.close();
    await server.dispose();
  });
  let token: Record<string, string> = {};
  const call = async (method: string, body: object = {}) =>
    (await gateway(server.url, method, body, token)).body;
  const put = (key: string) => ({ request_put: { key: base64(key), value } });
  const login = (name: string, password: string) => call("auth/authenticate", { name, password });

  await client.kv.put("a/1", SECRET);
  await call("kv/put", { key: base64("a/2"), value, lease: 99 });
  const absent = [{ key: base64("none"), target: "VERSION", result: "GREATER", version: 0 }];
  const nested = { request_txn: { success: [put("a/3")], failure: [put("not-run")] } };
  await call("kv/txn", { compare: absent, success: [put("not-run")], failure: [nested] });
  await call("kv/range", { key: base64("a/1") });
  await call("kv/deleterange", { key: base64("a/"), range_end: base64("a0") });
  await call("lease/grant", { ID: 26, TTL: 600 });
  await call("lock/lock", { name: base64("lock"), lease: 26 });
  await call("lease/revoke", { ID: 26 });
  await call("kv/compaction", { revision: 3 });
  await call("maintenance/alarm", { action: "ACTIVATE", alarm: "NOSPACE", memberID: 1 });
  await call("kv/put", { key: base64("full"), value });
  await v2(server.url, "PUT", "/full", { value: SECRET });
  await call("maintenance/alarm", { action: "DEACTIVATE", alarm: "NOSPACE", memberID: 1 });
  await v2(server.url, "PUT", "/old", { value: SECRET });
  await v2(server.url, "PUT", "/old", { value: SECRET, prevValue: `not ${SECRET}` });
  const learner = { peerURLs: ["http://127.0.0.1:1"], isLearner: true };
  const { member } = await call("cluster/member/add", learner);
  await fetchJson(`${server.url}/v2/members/${BigInt(member.ID).toString(16)}`, {
    method: "DELETE",
  });
  await call("auth/user/add", { name: "root", password: SECRET });
  await call("auth/user/grant", { user: "root", role: "root" });
  await call("auth/enable");

  await call("kv/put", { key: base64("a/1"), value });
  await call("lock/lock", { name: base64("lock"), lease: 26 });
  await login("root", `not ${SECRET}`);
  await login(SECRET, SECRET);
  await v2(server.url, "DELETE", "/old", { prevValue: SECRET });
  const watch = await openLines(
    `${server.url}/v3/watch`,
    JSON.stringify({ create_request: { key: base64("w") } }),
  );
  await watch.next();
  watch.close();
  const issued = (await login("root", SECRET)).token;
  token = { authorization: issued };
  await call("auth/user/changepw", { name: "root", password: SECRET });
  token = {};
  token = { authorization: (await login("root", SECRET)).token };
  await fetch(`${server.url}/v3/maintenance/snapshot`, { method: "POST", headers: token }).then(
    (it) => it.text(),
  );
  await call("kv/put", { key: base64("last"), value });
  assert.equal((await server.stop()).code ?? 0, 0);

  const lines = linesOf(path);
  assert.deepEqual(lines.map(brief), [
    "- AuditStart",
    "- MemberAdded ok",
    "- Put put:a/1 ok",
    "- Put put:a/2 failed",
    "- Txn put:a/3 ok",
    "- DeleteRange delete:a/1 delete:a/3 ok",
    "- LeaseGrant ok",
    "- Txn put:lock/1a ok",
    "- LeaseRevoke delete:lock/1a ok",
    "- Compact ok",
    "- Alarm ok",
    "- Put put:full denied",
    "- Http /v2/keys/full denied",
    "- Alarm ok",
    "- V2Put put:/old ok",
    "- V2Put put:/old failed",
    "- MemberAdded ok",
    "- MemberAdd ok",
    "- MemberRemoved ok",
    `- Http /v2/members/${BigInt(member.ID).toString(16)} ok`,
    "- UserAdd root ok",
    "- UserGrantRole root root ok",
    "- AuthEnable ok",
    "- Put put:a/1 denied",
    "- Txn put:lock/1a get:lock/ get:lock/1a compare:lock/1a denied",
    "root Authenticate denied",
    "- Authenticate denied",
    "- Http /v2/keys/old denied",
    "- Watch watch:w denied",
    "root Authenticate ok",
    "root UserChangePassword root ok",
    "root Authenticate ok",
    "root Snapshot ok",
    "root Put put:last ok",
    "- AuditStop",
  ]);
  for (const line of lines.filter(({ operation }) => !/^Audit|^Member.*ed$/.test(operation))) {
    assert.match(line.address, /^127\.0\.0\.1:\d+$/, brief(line));
  }
  assert.deepEqual([lines[2].revision, lines[4].revision, lines[4].branch], [2, 3, "failure"]);
  assert.deepEqual(lines[5].deleteRanges, [{ key: "a/", rangeEnd: "a0" }]);
  const text = readFileSync(path, "utf8");
  for (const secret of [SECRET, value, issued, "$2"]) assert.ok(!text.includes(secret), secret);
  assert.equal(statSync(path).mode & 0o777, 0o600);
});

test("audit log: a write that commits after it timed out, and an expiry → on every member", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const cluster = await ProcessCluster.start("holdfast", { members: 2, flags: ["--audit-log=-"] });
  t.after(() => cluster.dispose());
  const leader = await cluster.leader();
  const follower = cluster.members.find((member) => member !== leader) ?? leader;
  const lineOn = async ({ server }: typeof leader, op: string): Promise<Json> => {
    const pattern = new RegExp(`^{"time".*"op":"${op}","key":"late".*\n`, "m");
    await server.says(pattern);
    return JSON.parse(pattern.exec(server.log)?.[0] ?? "");
  };
  await gateway(leader.server.url, "lease/grant", { ID: 1, TTL: 10 });
  follower.pause();
  const answer = await gateway(leader.server.url, "kv/put", { key: base64("late"), lease: 1 });
  assert.match(answer.body.message, /timed out/);
  follower.resume();
  const [own, other] = [await lineOn(leader, "put"), await lineOn(follower, "put")];
  assert.match(own.address, /^127\./);
  assert.deepEqual([own.result, other.via, other.index], ["ok", leader.name, own.index]);
  const deletions = [await lineOn(leader, "delete"), await lineOn(follower, "delete")];
  assert.deepEqual(deletions.map(brief).sort(), [
    "- LeaseExpire delete:late ok",
    "- LeaseRevoke delete:late ok",
  ]);
});

/** Puts 24 MB of keys, which is more than the audit log's buffer holds. */
async function overflow(url: string): Promise<number> {
  const count = 48;
  for (let at = 0; at < count; at += 1) {
    const { status } = await gateway(url, "kv/deleterange", { key: base64("k".repeat(500_000)) });
    assert.equal(status, 200);
  }
  const { body } = await http(`${url}/metrics`);
  const lost = Number(/^holdfast_audit_lost_lines_total (\d+)/m.exec(body)?.[1]);
  assert.ok(lost > 0 && lost < count, String(lost));
  return lost;
}

test("audit log: a full disk → requests succeed, the loss is reported, and no line is cut", {
  skip: SKIP_UNLESS_LONG || (process.getuid?.() !== 0 && "needs root to mount a tmpfs"),
}, async (t) => {
  const directory = temporaryDirectory("audit");
  assert.equal(spawnSync("mount", ["-t", "tmpfs", "-o", "size=32m", "tmpfs", directory]).status, 0);
  atExit(() => void spawnSync("umount", ["-l", directory]));
  writeFileSync(join(directory, "ballast"), Buffer.alloc(31 * 1024 * 1024));
  const flags = [`--audit-log=${join(directory, "audit.log")}`, "--audit-log-maxsize=4"];
  const server = await start("holdfast", { flags });
  t.after(() => server.dispose());
  const lost = await overflow(server.url);
  const { stdout } = await ctl(["--endpoints", server.address, "health", "-w", "json"]);
  assert.match(stdout, /"state":"audit-log-failing".*its audit log fails: ENOSPC/);
  rmSync(join(directory, "ballast"));
  await server.says(/the audit log is being written again/);
  await server.stop();
  const files = readdirSync(directory).sort();
  const lines = files.flatMap((name) => linesOf(join(directory, name)));
  assert.ok(files.length > 1);
  assert.equal(lines.filter(({ operation }) => operation === "DeleteRange").length, 48 - lost);
  assert.deepEqual([lines.at(-2).operation, lines.at(-2).count], ["LinesLost", lost]);
});

test("audit log: a reader that stalls → requests succeed, and the gap is marked when it resumes", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const path = join(temporaryDirectory("audit"), "pipe");
  assert.equal(spawnSync("mkfifo", [path]).status, 0);
  const held = openSync(path, "r+");
  t.after(() => closeSync(held));
  const server = await start("holdfast", { flags: [`--audit-log=${path}`] });
  t.after(() => server.dispose());
  const lost = await overflow(server.url);
  let marked = 0;
  createInterface(createReadStream(path)).on("line", (line) => {
    const { operation, count } = JSON.parse(line);
    if (operation === "LinesLost") marked += count;
  });
  await poll("the gaps are marked", () => marked === lost);
});
