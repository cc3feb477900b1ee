/** A member of a cluster of processes whose data directory is an old copy. */
import assert from "node:assert/strict";
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, test } from "node:test";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { poll } from "../../support/harness/process.ts";
import { copyData } from "../../support/harness/sparse-files.ts";

async function put(member: ClusterMember, key: string): Promise<void> {
  const pair = { key: Buffer.from(key), value: Buffer.from(key) };
  await member.client.must(METHODS.put, pair);
}

describe("disk rollback", () => {
  const clusters: ProcessCluster[] = [];
  afterEach(async () => {
    for (const cluster of clusters.splice(0)) await cluster.dispose();
  });

  test("disk rollback: an old copy of a data directory is put back → the member logs the reason, and rejoins as a voter in the same process", async () => {
    const cluster = await ProcessCluster.start("holdfast", { members: 3 });
    clusters.push(cluster);
    const leader = await cluster.leader();
    const [old] = (await cluster.followers()) as [ClusterMember];
    const oldId = await old.id();
    await put(leader, "before");
    await old.kill();
    const copy = `${old.dataDirectory}.copy`;
    copyData(old.dataDirectory, copy);
    await old.start();
    for (let number = 0; number < 20; number += 1) await put(old, `k${number}`);
    await old.kill();
    rmSync(old.dataDirectory, { recursive: true });
    copyData(copy, old.dataDirectory);
    rmSync(copy, { recursive: true });

    const server = old.launch();
    const { pid } = server;
    const found = /disk rollback or WAL loss detected \([^}]*"state":"rolled-back"/;
    await server.says(found);
    await poll(
      "the return as a voter",
      async () => {
        const status = await old.status();
        const id = status?.header?.memberId;
        return id !== undefined && id !== oldId && !status?.isLearner && status?.leader !== 0n;
      },
      30_000,
    );
    await server.ready();
    assert.equal(server.pid, pid, "the process went on");
    const list = await leader.client.call(METHODS.memberList, { linearizable: true });
    assert.ok(list.ok && list.value.members.length === 3);
    assert.ok(list.value.members.every(({ id }) => id !== oldId));
    const range = await old.client.call(METHODS.range, { key: Buffer.from("k19") });
    assert.ok(range.ok && range.value.kvs.length === 1);
    await poll("the alarm to go", async () => {
      const answer = await leader.client.call(METHODS.status, {});
      return answer.ok && (answer.value.errors ?? []).length === 0;
    });
    const aside = readdirSync(old.dataDirectory).filter((name) => name.includes("quarantine"));
    assert.equal(aside.length, 1, aside.join(" "));
    assert.ok(readdirSync(join(old.dataDirectory, aside[0] ?? "")).includes("wal"));
  });
});
