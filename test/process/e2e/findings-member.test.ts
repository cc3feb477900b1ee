/** The findings that need only one member: each is raised by its cause, and cleared as it says. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { connect } from "#client";
import { prove, proveEach } from "../../support/fixtures/proof.ts";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster, type ClusterOptions } from "../../support/harness/cluster.ts";
import { keysOf, page, put, restore } from "../../support/harness/diagnosis.ts";
import { memoryDisk } from "../../support/harness/memory-disk.ts";
import { namespacesMissing } from "../../support/harness/network.ts";
import { Operator } from "../../support/harness/operator.ts";
import { LAUNCHER_ENV, poll, temporaryDirectory } from "../../support/harness/process.ts";
import { repeat } from "../../support/harness/repeat.ts";
import { flipEach, storeFileOf } from "../../support/harness/store-file.ts";
import { skipMinute, TIME_JUMP_ENV } from "../../support/harness/time-jump.ts";

const MB = 1_000_000;

async function started(t: TestContext, options: Omit<ClusterOptions, "members">) {
  const cluster = await ProcessCluster.start("holdfast", {
    members: 1,
    env: TIME_JUMP_ENV,
    ...options,
  });
  t.after(() => cluster.dispose());
  const member = cluster.member(0);
  return { member, operator: new Operator([member]) };
}

test("findings: quotas, alarms and clients", async (t) => {
  const flags = ["--quota-backend-bytes=4000000", "--bcrypt-cost=4"];
  const { member, operator } = await started(t, { flags });
  const { client } = member;
  const overwrite = (bytes: number) =>
    client.call(METHODS.put, { key: Buffer.from("k"), value: Buffer.alloc(bytes) });

  await t.test("quota-nearly-used", () =>
    prove(operator, "m1 quota-nearly-used", {
      cause: () => Promise.all(Array.from({ length: 33 }, () => overwrite(100_000))),
    }),
  );
  await t.test("quota-exceeded", async () => {
    await prove(operator, "m1 quota-exceeded", {
      cause: () => poll("a refusal", async () => !(await overwrite(100_000)).ok),
      says: /largest prefixes, with their history: "k" .*--auto-compaction-mode=space/,
    });
    await put(member, "k");
  });
  await t.test("nospace-raised-by-hand", async () =>
    prove(operator, "m1 nospace-raised-by-hand", {
      cause: async () =>
        client.must(METHODS.alarm, { action: 1, memberId: await member.id(), alarm: 1 }),
    }),
  );
  await t.test("alarm-of-removed-member", () =>
    prove(operator, "alarm-of-removed-member", {
      cause: () => client.must(METHODS.alarm, { action: 1, memberId: 77n, alarm: 1 }),
    }),
  );
  for (const [code, keys] of [
    ["prefix-quota-nearly-full", 9],
    ["prefix-quota-full", 10],
  ] as const) {
    await t.test(code, async () => {
      const cause = async (): Promise<void> => {
        for (let at = 0; at < keys; at += 1) await put(member, `${code}/${at}`);
        await operator.ctl(`quota set prefix ${code}/ --keys=10`);
      };
      await prove(operator, code, { cause });
      for (const key of ["a", "b"]) await put(member, `${code}/${key}`);
    });
  }

  for (let batch = 0; batch < 20; batch += 1) {
    const putOf = (at: number) => ({ put: { key: Buffer.from(`many/${batch}/${at}`) } });
    await client.must(METHODS.txn, { success: Array.from({ length: 100 }, (_, at) => putOf(at)) });
  }
  for (const line of [
    ...["user add root:pw", "user grant-role root root", "user add ann:pw", "role add readers"],
    ...["role grant-permission readers read k z", "user grant-role ann readers", "auth enable"],
  ]) {
    await operator.ctl(line);
  }
  operator.env = { ETCDCTL_USER: "root:pw" };
  await t.test("findings-hidden", async () => {
    const user = new Operator([member], { ETCDCTL_USER: "ann:pw" });
    await prove(user, "findings-hidden", {
      cause: () => operator.ctl("quota set prefix k --keys=1"),
      remedy: () => (user.env = operator.env),
    });
  });
  using ann = connect({ endpoints: [member.address], user: { name: "ann", password: "pw" } });
  await t.test("dominant-client", async (sub) => {
    const scan = () =>
      ann.kv.get("many/", { prefix: true, limit: 1, sortTarget: "value", sortOrder: "descend" });
    const stop = repeat(sub, () => Promise.allSettled(Array.from({ length: 300 }, scan)));
    await prove(operator, "m1 dominant-client", {
      says: /the client "ann"/,
      remedy: () => stop().then(() => skipMinute(member.server)),
    });
  });
  await t.test("rate-quota-exceeded", async (sub) => {
    // The client does not slow down, so only the command can end the finding.
    repeat(sub, () =>
      Promise.all([delay(1_000), ...Array.from({ length: 10 }, () => ann.kv.get("k"))]),
    );
    await prove(operator, "m1 rate-quota-exceeded", {
      cause: () => operator.ctl("quota set user ann --rate=6 --warn-only"),
    });
  });
});

test("findings: disks and outputs", { skip: namespacesMissing() }, async (t) => {
  const [data, logs, audit] = [
    memoryDisk("size=20G"),
    memoryDisk("size=9M"),
    memoryDisk("size=9M,nr_inodes=2"),
  ];
  const backups = memoryDisk("size=99M");
  const flags = [
    ...[`--log-outputs=stderr,${logs.path}/log`, "--quota-backend-bytes=2000000000"],
    ...[`--audit-log=${audit.path}/log`, "--audit-log-maxsize=1"],
    ...[`--backup-location=${backups.path}`, "--backup-log-period=200ms"],
  ];
  const { member, operator } = await started(t, { flags, directoryOf: () => data.path });
  const enlarge = () => data.remount("size=20G");
  const audited = async (bytes: number): Promise<void> => {
    // The deadline must outlast a jump of the member's clock.
    const options = { deadlineMs: 120_000 };
    const answer = await member.client.call(
      METHODS.deleteRange,
      { key: Buffer.alloc(bytes, "k") },
      options,
    );
    assert.ok(answer.ok, answer.refusal?.message);
  };
  let snapshot = { path: "", bytes: Buffer.of() };

  await proveEach(t, operator, {
    "quota-exceeds-disk": { cause: () => data.remount("size=1900M"), remedy: enlarge },
    "disk-nearly-full": { cause: () => data.leaveFree(3 * MB), remedy: enlarge },
    "disk-full": { cause: () => data.leaveFree(MB), remedy: enlarge },
    "log-output-failing": {
      async cause() {
        logs.leaveFree(0);
        // The last page of the file has space for some lines.
        for (let at = 0; at < 20; at += 1) await member.client.must(METHODS.defragment, {});
      },
      says: /ENOSPC/,
      remedy: () => logs.remount("size=9M"),
    },
    "audit-log-not-rotated": {
      async cause() {
        for (let at = 0; at < 4; at += 1) await audited(400_000);
      },
      async remedy() {
        audit.remount("nr_inodes=100");
        skipMinute(member.server);
        for (let at = 0; at < 4; at += 1) await audited(400_000);
      },
    },
    "audit-log-failing": {
      cause: () => {
        audit.leaveFree(0);
        return audited(10_000);
      },
      says: /ENOSPC.*free space/,
      remedy: () => audit.remount("size=9M"),
    },
    "backup-file-truncated": {
      async cause() {
        await member.server.says("created and verified a backup");
        const names = readdirSync(backups.path, { recursive: true, encoding: "utf8" });
        const path = join(backups.path, names.find((name) => name.includes("_etcd_")) ?? "");
        snapshot = { path, bytes: readFileSync(path) };
        truncateSync(path, 100);
        skipMinute(member.server);
      },
      remedy() {
        writeFileSync(snapshot.path, snapshot.bytes);
        skipMinute(member.server);
      },
    },
    "backup-failing": {
      cause: () => {
        backups.leaveFree(0);
        return put(member, "k".repeat(10_000));
      },
      says: /ENOSPC/,
      remedy: () => backups.remount("size=99M"),
    },
  });
});

test("findings: the key index", async (t) => {
  const flags = ["--memory-limit=256MiB"];
  const { member, operator } = await started(t, { flags, env: LAUNCHER_ENV });
  const { client } = member;
  const isReported = async () =>
    (await page(member, "/health/details")).text.includes("key-index-nearly-full");
  await prove(operator, "m1 key-index-nearly-full", {
    async cause() {
      // Long keys fill the index quickly. Once deleted, they stay in it as history.
      for (let batch = 0; !(await isReported()); batch += 1) {
        const keyOf = (at: number) => Buffer.from(`junk/${batch}/${at}`.padEnd(8_000, "."));
        const success = Array.from({ length: 100 }, (_, at) => ({ put: { key: keyOf(at) } }));
        await client.must(METHODS.txn, { success });
      }
      await operator.ctl("del --prefix junk/");
    },
  });
});

test("findings: the only member's store is corrupt → corrupt-member, until it is restored", async (t) => {
  const { member, operator } = await started(t, {});
  const backup = join(temporaryDirectory("backup"), "snapshot.db");
  const key = "a key whose record is damaged";
  await put(member, key);
  await operator.ctl(`snapshot save ${backup}`);
  await prove(operator, "m1 corrupt-member", {
    async cause() {
      // The record is then in the file, and not cached in memory.
      await member.client.must(METHODS.defragment, {});
      flipEach(storeFileOf(member), key);
      assert.equal((await member.client.call(METHODS.range, { key: Buffer.from(key) })).ok, false);
    },
    async remedy() {
      await member.stop();
      member.wipe();
      await restore(member, backup);
    },
  });
  assert.deepEqual(await keysOf(member), [key]);
});

test("findings: the key of --auth-token is gone under a running member", async (t) => {
  const path = join(temporaryDirectory(), "jwt.key");
  const write = () => writeFileSync(path, "k".repeat(32));
  write();
  const flags = [`--auth-token=jwt,sign-method=HS256,priv-key=${path}`];
  const { operator } = await started(t, { flags });
  await prove(operator, "m1 token-key-unusable", { cause: () => rmSync(path), remedy: write });
});
