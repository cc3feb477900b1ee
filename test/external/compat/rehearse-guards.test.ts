/** What `holdfast utl rehearse` refuses or warns of, and that it cannot hurt etcd's files. */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, statSync, watch, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { authRequest } from "../../support/harness/auth.ts";
import { METHODS } from "../../support/harness/client.ts";
import { etcdBinaries, DEFAULT_SERIES } from "../../support/harness/etcd-binaries.ts";
import { cleanEnv, holdfastCommand, http, run } from "../../support/harness/process.ts";
import { copyData } from "../../support/harness/sparse-files.ts";
import { etcdHost, putUnique, rehearse, reportOn } from "./rehearsal.ts";

const { skip } = etcdBinaries(DEFAULT_SERIES);
const MOUNTS = ["unshare", "--map-root-user", "--mount", "--net", "sh", "-ec"];
const canMount = spawnSync("unshare", [...MOUNTS.slice(1), "true"]).status === 0;

function stampsOf(directory: string): string[] {
  return readdirSync(directory, { recursive: true, encoding: "utf8" }).map((name) => {
    const { size, mtimeMs, ctimeMs } = statSync(join(directory, name));
    return `${name} ${size} ${mtimeMs} ${ctimeMs}`;
  });
}

async function assertNoVerdict(result: ReturnType<typeof rehearse>, wanted: RegExp): Promise<void> {
  const { code, stdout, stderr } = await result;
  assert.deepEqual({ code, stdout }, { code: 1, stdout: "" }, stderr);
  assert.match(stderr, wanted);
}

test("rehearse: on one directory of etcd", { skip }, async (t) => {
  const host = await etcdHost(t, DEFAULT_SERIES);
  const { parent, dataDirectory } = host;
  const scratch = join(parent, "scratch");
  mkdirSync(scratch);
  const env = { TMPDIR: scratch };
  const etcd = await host.launch();
  await putUnique(host, 10);
  const older = join(parent, "older");
  copyData(dataDirectory, older);

  await t.test("etcd is writing → no verdict, and every write succeeds", async () => {
    const state = { isWriting: true };
    const writer = async (): Promise<void> => {
      while (state.isWriting) await putUnique(host, 1);
    };
    const writers = Promise.all([writer(), writer(), writer()]);
    const result = rehearse(dataDirectory, [], { env }).finally(() => (state.isWriting = false));
    await assertNoVerdict(result, /changed while it was read, so there is no verdict/);
    await writers;
  });
  await etcd.stop();
  const before = stampsOf(dataDirectory);

  await t.test(
    "flags, variables and a configuration file → warnings and blockers, without secrets",
    async () => {
      const flags = [
        "--backend-bbolt-freelist-type=array",
        "--discovery-password=hush",
        "--quota-backend-bytes=1",
      ];
      const variables = { ...env, ETCD_TYPO: "hush" };
      const { code, stdout } = await rehearse(dataDirectory, ["--", ...flags], { env: variables });
      assert.equal(code, 0);
      for (const wanted of [
        /^READY/m,
        /freelist-type has no effect/,
        /variable: ETCD_TYPO/,
        /raise --quota/,
        /^Needs: +256 MiB/m,
      ]) {
        assert.match(stdout, wanted);
      }
      assert.doesNotMatch(stdout, /hush|unique\//);
      const file = join(parent, "etcd.yml");
      writeFileSync(file, "election-timeout: 1\n");
      const refused = await reportOn(dataDirectory, "blocked", ["--config-file", file], { env });
      assert.match(
        refused.blockers.join(),
        /does not start with these options: --election-timeout/,
      );
      const old = await reportOn(dataDirectory, "blocked", ["--compat=3.5"], { env });
      assert.match(old.blockers.join(), /above --compat 3\.5/);
    },
  );

  await t.test("a certificate is missing → blocked, and a start converts nothing", async () => {
    const url = "https://127.0.0.1:0";
    const flags = [
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      "--listen-peer-urls=http://127.0.0.1:0",
      `--cert-file=${parent}/gone.crt`,
      `--key-file=${parent}/gone.key`,
    ];
    const { blockers, warnings } = await reportOn(dataDirectory, "blocked", flags, { env });
    assert.match(blockers.join(), /gone\.(crt|key)/);
    // A copy of member/snap/db is still a backup.
    assert.deepEqual(warnings, []);
    const copy = join(parent, "started");
    copyData(dataDirectory, copy);
    const { program, args } = holdfastCommand();
    const { code, stderr } = await run(program, [...args, `--data-dir=${copy}`, ...flags]);
    assert.equal(code, 1);
    assert.match(stderr, /gone\.(crt|key)/);
    assert.ok(statSync(join(copy, "member/snap/db")).isFile());
  });

  await t.test(
    "a read-only mount, no network, too little scratch space → ready; no verdict",
    { skip: !canMount && "needs user namespaces" },
    async () => {
      const prefix = (script: string) => [...MOUNTS, `${script}; exec "$@"`, "sh"];
      const readOnly = prefix(`mount --bind -o ro ${dataDirectory} ${dataDirectory}`);
      await reportOn(dataDirectory, "ready", [], { env, prefix: readOnly });
      const small = prefix(`mount -t tmpfs -o size=1m tmpfs ${scratch}`);
      await assertNoVerdict(
        rehearse(dataDirectory, [], { env, prefix: small }),
        /needs \d+ MB of scratch space/,
      );
      const packed = join(parent, "large.db.gz");
      writeFileSync(packed, gzipSync(Buffer.alloc(40_000_000)));
      const fitsPacked = prefix(`mount -t tmpfs -o size=350m tmpfs ${scratch}`);
      await assertNoVerdict(
        rehearse(packed, [], { env, prefix: fitsPacked }),
        /needs 420 MB of scratch space/,
      );
    },
  );

  await t.test("scratch space inside it, or not etcd's directory → no verdict", async () => {
    await assertNoVerdict(
      rehearse(dataDirectory, ["--scratch-dir", dataDirectory]),
      /writes nothing/,
    );
    await assertNoVerdict(rehearse(scratch), /has no member\/snap\/db/);
  });

  await t.test(
    "member/ as the directory, or etcd's name before its flags → what to type",
    async () => {
      await assertNoVerdict(
        rehearse(join(dataDirectory, "member")),
        new RegExp(`give --data-dir ${dataDirectory}$`, "m"),
      );
      const { code, stderr } = await rehearse(dataDirectory, ["--", "etcd", "--name=m1"]);
      assert.equal(code, 128);
      assert.match(stderr, /without the name of the program/);
    },
  );

  await t.test(
    "no permission → no advice to take the files from etcd",
    { skip: !canMount && "needs user namespaces" },
    async () => {
      const closed = join(parent, "closed");
      mkdirSync(closed, 0o000);
      // Root has no privilege over files in a user namespace without a mapping.
      const result = rehearse(closed, [], { prefix: ["unshare", "--user"] });
      await assertNoVerdict(result, /permission denied; run as etcd's user or as root$/m);
    },
  );

  await t.test("a --wal-dir that is not the one read → a warning", async () => {
    const { warnings } = await reportOn(dataDirectory, "ready", ["--wal-dir", scratch], { env });
    assert.match(warnings.join(), /member\/wal was rehearsed, and not the one in --wal-dir/);
  });

  await t.test("the file db, and a variable that is no flag → a restore that works", async () => {
    const file = join(dataDirectory, "member/snap/db");
    const report = await reportOn(file, "ready", [], { env: { ...env, ETCD_VER: "v3.7.0" } });
    assert.match(report.notCompared.join(), /none were given/);
    const line = /"holdfast (.*) NEW-DIR"/.exec(report.next)?.[1] ?? "";
    const { program, args } = holdfastCommand();
    const words = [...args, ...line.split(" "), join(parent, "restored")];
    const { code, stderr } = await run(program, words, { deadlineMs: 120_000 });
    assert.equal(code, 0, stderr);
  });

  await t.test(
    "a copy whose WAL is older than its store, or whose store is torn → no verdict",
    async () => {
      const db = readFileSync(join(dataDirectory, "member/snap/db"));
      writeFileSync(join(older, "member/snap/db"), db);
      await assertNoVerdict(
        rehearse(older, [], { env }),
        /no verdict: .*older\/member\/wal ends at index.*copied while etcd ran/,
      );
      writeFileSync(join(older, "member/snap/db"), db.fill(0, 8192));
      await assertNoVerdict(
        rehearse(older, [], { env }),
        /no verdict: .*older\/member\/snap\/db is corrupt/,
      );
    },
  );

  await t.test("Ctrl-C → it ends by that signal", async () => {
    const watcher = watch(scratch);
    const { program, args } = holdfastCommand();
    const words = [...args, "utl", "rehearse", "--data-dir", dataDirectory];
    const child = spawn(program, words, { env: cleanEnv(env), stdio: "ignore" });
    await once(watcher, "change");
    watcher.close();
    child.kill("SIGINT");
    assert.deepEqual(await once(child, "exit"), [null, "SIGINT"]);
  });

  assert.deepEqual(stampsOf(dataDirectory), before);
  assert.deepEqual(readdirSync(scratch), []);
});

test("rehearse: an overlong name, and after its deletion an alarm → blocked by each alone", {
  skip,
}, async (t) => {
  const host = await etcdHost(t, DEFAULT_SERIES);
  const name = "n".repeat(3_000);
  const first = await host.launch();
  await host.auth.must(authRequest({ type: "roleAdd", name }));

  await first.stop();
  const { blockers } = await reportOn(host.dataDirectory, "blocked");
  assert.match(blockers.join(), /1 of the users and roles have a name of over/);
  const second = await host.launch();
  await host.auth.must(authRequest({ type: "roleDelete", role: name }));
  await putUnique(host, 5);
  await host.client.must(METHODS.alarm, { action: 1, memberId: 1n, alarm: 1 });
  await second.stop();
  const later = await reportOn(host.dataDirectory, "blocked");
  assert.match(later.blockers.join(), /^the alarm NOSPACE is raised[^,]*, then run [^,]*$/);
  assert.match(later.notCompared.join(), /changes an alarm/);
});

test("rehearse: an alarm that is raised or disarmed only in the WAL → it counts", {
  skip,
}, async (t) => {
  const host = await etcdHost(t, DEFAULT_SERIES);
  const db = join(host.dataDirectory, "member/snap/db");
  const etcd = await host.launch();
  /** Resolves with etcd's store as it was before the change. Defragment makes etcd commit. */
  const change = async (action: number): Promise<Buffer> => {
    await host.client.must(METHODS.defragment, {});
    const before = readFileSync(db);
    await host.client.must(METHODS.alarm, { action, memberId: 1n, alarm: 1 });
    return before;
  };
  const raised = join(host.parent, "raised");
  const withoutAlarm = await change(1);
  copyData(host.dataDirectory, raised);
  writeFileSync(join(raised, "member/snap/db"), withoutAlarm);
  const withAlarm = await change(2);
  await etcd.stop();
  writeFileSync(db, withAlarm);
  assert.match((await reportOn(raised, "blocked")).blockers.join(), /alarm NOSPACE/);
  await reportOn(host.dataDirectory, "ready");
});

test("rehearse: v2 keys → a warning, and blocked with --enable-v2", {
  skip: etcdBinaries("3.4").skip,
}, async (t) => {
  const host = await etcdHost(t, "3.4");
  const etcd = await host.launch("--enable-v2");
  assert.equal((await http(`${etcd.url}/v2/keys/a?value=1`, "PUT")).status, 201);
  await putUnique(host, 3);
  await etcd.stop();
  assert.match((await reportOn(host.dataDirectory, "ready")).warnings.join(), /v2 API/);
  const { blockers } = await reportOn(host.dataDirectory, "blocked", ["--enable-v2"]);
  assert.match(blockers.join(), /keys of the v2 API/);
});
