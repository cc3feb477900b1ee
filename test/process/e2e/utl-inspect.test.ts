/**
 * `utl dump` and `utl diff` on the data of real members. test/process/fleet/ has them after a
 * disaster.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readdirSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { connect } from "#client";
import { pki } from "../../support/fixtures/pki.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import {
  hasEtcd,
  type Kind,
  poll,
  start,
  temporaryDirectory,
} from "../../support/harness/process.ts";
import { Shell } from "../../support/harness/shell.ts";

const BINARY_KEY = Buffer.from("bin\x1b[2J\xff\n", "latin1");
const LONG = "long value ".repeat(500);
const CAN_MOUNT = spawnSync("unshare", ["--mount", "true"]).status === 0;

async function scene(t: TestContext, kind: Kind, flags: readonly string[] = []) {
  const [directory, scratch] = [temporaryDirectory("inspect"), temporaryDirectory("scratch")];
  const data = join(directory, "data");
  const server = await start(kind, { dataDirectory: data, flags });
  t.after(() => server.dispose());
  const client = connect({ endpoints: [server.url], timeoutMs: 30_000 });
  t.after(() => client.close());
  const shell = new Shell(directory, { ETCDCTL_ENDPOINTS: server.url, TMPDIR: scratch });
  const expect = async (code: number, line: string): Promise<string> => {
    const result = await shell.run(line);
    assert.equal(result.code, code, `${line}\n${result.stdout}${result.stderr}`);
    assert.deepEqual(
      readdirSync(scratch).filter((name) => name.startsWith("holdfast-")),
      [],
    );
    return result.stdout + result.stderr;
  };
  return { directory, data, server, kv: client.kv, expect };
}

function stampsOf(directory: string): string[] {
  return ["", ...readdirSync(directory, { recursive: true, encoding: "utf8" })].map((name) => {
    const { size, mtimeNs, ctimeNs } = statSync(join(directory, name), { bigint: true });
    return `${name} ${size} ${mtimeNs} ${ctimeNs}`;
  });
}

function objectsIn(output: string): Record<string, unknown>[] {
  return output
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line));
}

for (const kind of ["holdfast", "etcd"] as const) {
  const skip = kind === "etcd" && (SKIP_UNLESS_LONG || (!hasEtcd() && "needs etcd"));

  test(`utl dump, diff: a killed ${kind} member → has its WAL's writes, and is unchanged`, {
    skip,
  }, async (t) => {
    // Both take their WAL's entries over late, so that the last ones are only there.
    const flags = kind === "etcd" ? ["--backend-batch-interval=1h"] : ["--value-compression"];
    const { data, server, kv, expect } = await scene(t, kind, flags);
    await Promise.all(Array.from({ length: 2_500 }, (_, at) => kv.put(`many/${at}`, LONG + at)));
    await kv.put("gone", "1");
    await expect(0, "holdfast ctl snapshot save snap.db && gzip -k snap.db");
    assert.match(await expect(0, "holdfast utl diff snap.db.gz"), /^0 lost, 0 both, 0 later/m);
    assert.match(await expect(1, "holdfast utl dump data"), /is in use by .*: stop it first/);
    assert.match(await expect(2, "holdfast utl diff data/member"), /is in use by/);
    await kv.delete("gone");
    await kv.put(BINARY_KEY, Buffer.of(0, 0x9b, 0xff));
    await server.kill();
    const stamps = stampsOf(data);

    const text = await expect(0, "holdfast utl dump data");
    assert.ok(
      text.startsWith(String.raw`"bin\x1b[2J\xff\n"  mod_revision=2504 value="\x00\x9b\xff"`),
    );
    assert.match(text, /^many\/7 .*"\.\.\.\(5501 bytes\)$/m);
    assert.match(text, /^2501 keys at revision 2504\.\n$/m);
    const [first, summary] = objectsIn(
      await expect(0, "holdfast utl dump data --prefix many/2499 -w json"),
    );
    assert.equal(first?.["value"], btoa(`${LONG}2499`));
    assert.equal(summary?.["keys"], 1);
    const [created, deleted] = objectsIn(await expect(1, "holdfast utl diff data snap.db -w json"));
    assert.deepEqual(created, {
      type: "difference",
      verdict: "lost",
      action: "create",
      key: BINARY_KEY.toString("base64"),
      old: { mod_revision: 2504, value: "AJv/" },
    });
    assert.deepEqual([deleted?.["verdict"], deleted?.["action"]], ["lost", "delete"]);
    const wal = await expect(0, "holdfast utl dump data --wal");
    assert.match(wal, /^1 {2}term 1 {2}confChange {2}action=ADD_NODE member=\w+$/m);
    assert.match(wal, /deleteRange {2}key="gone"\n\d+ {2}term \d+ .* put {2}key="bin\\x1b/);
    // A reader that leaves early must not leave the copy behind.
    assert.match(await expect(0, "holdfast utl dump data | head -n 1"), /^"bin[^\n]*\n$/);
    assert.deepEqual(stampsOf(data), stamps);

    await t.test("on a read-only mount", { skip: !CAN_MOUNT && "needs root" }, async () => {
      const line = "mount --bind -o ro data data && holdfast utl dump data --prefix bin";
      assert.match(await expect(0, `unshare --mount sh -c '${line}'`), /^1 key at revision 2504/m);
    });
  });
}

test("utl dump --table: a snapshot, a backup and a data directory → the same rows, and no secret", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const backups = temporaryDirectory("backups");
  const flags = ["--enable-v2", `--backup-location=${backups}`];
  const { server, expect } = await scene(t, "holdfast", flags);
  await poll(
    "the first backup",
    () =>
      readdirSync(backups, { recursive: true, encoding: "utf8" }).some((path) =>
        path.endsWith(".db"),
      ),
    60_000,
  );
  await expect(
    0,
    `set -e; ctl() { holdfast ctl "$@"; }
    lease=$(ctl lease grant 600 | cut -d' ' -f2); ctl lease grant 500
    ctl put /lock/a 1 --lease $lease
    ctl role add app; ctl role grant-permission app read /app/ --prefix
    ctl user add alice:hunter2; ctl user grant-role alice app
    ctl quota set prefix /lock/ --keys 7
    curl -sf -XPUT ${server.url}/v2/keys/_dir/old -d value=v2
    ctl put last 1`,
  );
  const refusal = await expect(1, "holdfast utl dump data --table all");
  const tables = (
    await expect(
      0,
      `ETCDCTL_ENDPOINTS=${server.url},${server.url}/other\n${refusal.trimEnd().split("\n").at(-1)}`,
    )
  ).replace(/^[^]*?\/lock/, "");
  for (const row of [
    /lease=([\da-f]+) [^]*^\1 {2}ttl=600 keys=\["\/lock\/a"\]\n(.*\n)?2 leases at revision 3/m,
    /^alice {2}roles=\[app\] has_password=true$/m,
    /^app {2}permissions=\[\{type=READ key="\/app\/" range_end="\/app0"\}\]$/m,
    /^[\da-f]+ {2}name=\w+ peer_urls=\["http.*is_learner=false$/m,
    /^0 alarms/m,
    /^\/lock\/ {2}max_keys=7 warn_only=false bytes=8 keys=1$/m,
    /^\/_dir {2}modified_index=\d+ dir=true\n\/_dir\/old {2}modified_index=\d+ value="v2"$/m,
  ]) {
    assert.match(tables, row);
  }
  assert.doesNotMatch(tables, /\$2[aby]\$|hunter2/);
  await server.stop();
  const all = await expect(0, "holdfast utl dump dump.db --table all -w json");
  assert.equal(await expect(0, "holdfast utl dump data --table all -w json"), all);
  assert.equal(await expect(0, `holdfast utl dump --from ${backups} --table all -w json`), all);
  assert.match(
    await expect(0, "holdfast utl dump data --table leases --prefix /lock/"),
    /^1 lease /m,
  );
  assert.match(await expect(128, "holdfast utl dump data --table lease"), /one of keys, leases/);
});

test("utl diff: --since is after the revision where the timelines parted → an error, not reversed marks", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const [old, now] = await Promise.all([scene(t, "holdfast"), scene(t, "holdfast")]);
  for (const { kv } of [old, now]) await kv.put("common", "1");
  await old.kv.put("given-up", "1");
  await now.kv.put("kept", "1");
  await old.server.stop();
  const diff = `holdfast utl diff ${old.data}`;
  assert.match(await now.expect(2, `${diff} --since 3`), /different writes at revision 3/);
  assert.match(
    await now.expect(1, `${diff} --since 2`),
    /^lost +create +given-up .*\nlater +create +kept/,
  );
});

test("utl diff, dump: authentication → strangers are refused, and no password is shown", async (t) => {
  const { server, expect } = await scene(t, "holdfast");
  const setup = [
    ...["put /app/a 1", "put /other hidden", "snapshot save snap.db", "put /other changed"],
    ...["user add root:root-secret", "user grant-role root root", "user add app:first-secret"],
    ...["role add app", "role grant-permission app read /app/ --prefix", "user grant-role app app"],
    "auth enable",
  ];
  await expect(0, setup.map((line) => `holdfast ctl ${line}`).join(" && "));
  await expect(
    0,
    "echo app-secret | holdfast ctl --user root:root-secret user passwd app --interactive=false",
  );
  for (const [flags, reason] of [
    ["", "user name is empty"],
    ["--user app:wrong", "authentication failed"],
    ["--user app:app-secret", "permission denied"],
  ]) {
    const output = await expect(2, `holdfast utl diff snap.db ${flags}`);
    assert.match(output, new RegExp(`^Error: cannot read the cluster: .*${reason}.* --user .*\n$`));
  }
  await expect(0, "holdfast utl diff snap.db --user app:app-secret --prefix /app/");
  const asRoot = await expect(1, "echo root-secret | holdfast utl diff snap.db --user root");
  assert.match(asRoot, /change {2}\/other .*"hidden".*"changed"/);

  await server.stop();
  const text = await expect(0, "holdfast utl dump data --wal");
  assert.match(text, /auth {2}audit={operation=UserChangePassword targetUser=app} user=root$/m);
  const entries = objectsIn(await expect(0, "holdfast utl dump data --wal -w json"));
  const shown = entries.filter(({ operation }) => operation === "auth");
  assert.ok(shown.length >= 8);
  // A hash is "$2a$...", which an entry holds in base64.
  assert.doesNotMatch(
    text + JSON.stringify(shown),
    /secret|c2VjcmV0|\$2[aby]\$|JDJ[hi5]|password=|token/i,
  );
});

test("utl diff: a cluster with the cluster secret → is read with that file", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const directory = temporaryDirectory("inspect");
  await pki(["init", join(directory, "secret")]);
  const { server, expect } = await scene(t, "holdfast");
  await expect(0, "holdfast ctl put key 1 && holdfast ctl snapshot save snap.db");
  await server.stop();
  const url = `https://${server.address}`;
  const secret = `--cluster-secret-file=${directory}/secret`;
  const flags = [secret, `--listen-client-urls=${url}`, `--advertise-client-urls=${url}`];
  const secure = await start("holdfast", { ports: server.ports, flags, isReadyAwaited: false });
  t.after(() => secure.dispose());
  await secure.says("ready to serve");
  const output = await expect(1, `holdfast utl diff snap.db --endpoints ${url} ${secret}`);
  assert.match(output, /^lost {3}create {2}key /);
});

test("utl dump, diff: unusable arguments or data → an error that says what to do", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const wal = temporaryDirectory("wal");
  const { directory, data, server, kv, expect } = await scene(t, "holdfast", [`--wal-dir=${wal}`]);
  await kv.put("key", "value");
  await expect(0, 'printf \'mod("key") = "2"\\n\\nput key new\\n\\n\\n\' | holdfast ctl txn');
  await expect(0, "holdfast ctl snapshot save snap.db && cp snap.db short.db");
  await server.stop();
  truncateSync(join(directory, "short.db"), 9_000);
  writeFileSync(join(directory, "text"), "no snapshot");
  await expect(0, `holdfast utl diff snap.db data --wal-dir ${wal}`);
  for (const [words, message] of [
    ["", /missing argument/],
    ["missing snap.db", /missing/],
    ["text snap.db", /text/],
    ["short.db snap.db", /short\.db/],
    [". snap.db", /holds no member's data; give a data directory.*dump --from/],
    ["data snap.db", /there is no WAL in .*; give the member's --wal-dir/],
    [`data data --wal-dir ${wal}`, /once for each data directory/],
    ["snap.db snap.db --since 1000000003", /ends at revision 3, .* before the recovery/],
    ["snap.db snap.db --user root", /--user is for a cluster/],
    ["snap.db snap.db -w table", /use simple or json/],
    ["snap.db --command-timeout 300ms", /cannot read the cluster: .*check --endpoints/],
  ] as const) {
    assert.match(await expect(2, `holdfast utl diff ${words}`), message);
  }
  assert.match(await expect(128, "holdfast utl dump snap.db --wal"), /needs a data directory/);

  rmSync(join(data, "member/store"), { recursive: true });
  assert.match(await expect(1, `holdfast utl dump data --wal-dir ${wal}`), /no store in .*--wal/);
  assert.match(
    await expect(0, `holdfast utl dump data --wal-dir ${wal} --wal`),
    /txn {2}compare=\[{key="key" target=MOD result=EQUAL operand=2}\] success=\[{operation=put key="key" value="new"}\] failure=\[\]/,
  );
});
