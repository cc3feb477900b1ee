/**
 * Runs etcdctl against three etcd members, and then against three Holdfast members at the same
 * addresses. The same flags must give the same IDs, the same history the same hashes, and every
 * command the same output, apart from times, sizes and which member leads.
 */
import assert from "node:assert/strict";
import { rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { before, describe, test } from "node:test";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { COMPARED_SERIES, etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { SamePlaces } from "../../support/harness/network.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  compatFlags,
  type Kind,
  poll,
  run,
  temporaryDirectory,
  UNDER_TEST,
} from "../../support/harness/process.ts";

const { etcdctl: ETCDCTL, etcdutl: ETCDUTL, skip } = etcdBinaries();

/** The results from one cluster. `printed` is keyed by step. */
interface Account {
  readonly ids: unknown;
  readonly hashes: string[];
  readonly printed: Map<string, string>;
}

/** Runs etcdctl against a cluster, and records the masked output of each command. */
class Teller {
  readonly printed = new Map<string, string>();
  readonly #cluster: ProcessCluster;
  readonly #names: [string, string][] = [];

  constructor(cluster: ProcessCluster) {
    this.#cluster = cluster;
  }

  /** Masks `text` as `name` from now on, for values that differ randomly between clusters. */
  call(text: string, name: string): void {
    this.#names.push([text, name]);
  }

  forget(): void {
    this.#names.length = 0;
  }

  /** The map key under which a command's output is recorded: a number and the masked arguments. */
  #commandOf(args: readonly string[]): string {
    const hidden = (word: string): string =>
      this.#names.reduce((out, [found, name]) => out.replaceAll(found, name), word);
    return `${this.printed.size} ${args.map(hidden).join(" ")}`;
  }

  mask(text: string): string {
    let out = text.replace(/^\{"level":.*\n/gm, "");
    for (const [found, name] of this.#names) {
      // Some lines pad an ID of fewer than 16 digits with spaces (`%16x`), after the usual space.
      const blanks = " ".repeat(/^[0-9a-f]{1,15}$/.test(found) ? 16 - found.length : 0);
      out = out.replaceAll(` ${blanks}${found}`, ` ${name}`).replaceAll(found, name);
    }
    return out
      .replace(/(ETCD_INITIAL_CLUSTER=")([^"]*)/, (_, name: string, list: string) => {
        // Sort the list: it is printed in ID order, and the added member's ID varies by run.
        return name + list.split(",").sort().join(",");
      })
      .replace(/\b\d+(\.\d+)?(ns|µs|ms|s)\b/g, "TIME")
      .replace(/\b[0-9.]+ [kM]?B\b/g, "SIZE")
      .replace(
        /"(raft_term|dbSize|dbSizeInUse|raftIndex|raftTerm|raftAppliedIndex)":\d+/g,
        '"$1":N',
      );
  }

  async run(args: readonly string[], at?: ClusterMember): Promise<string> {
    const endpoints = at === undefined ? this.#cluster.addresses.join(",") : at.address;
    const all = ["--endpoints", endpoints, ...args];
    const { code, stdout, stderr } = await run(ETCDCTL, all);
    return `${stdout}${stderr}exit ${code}\n`;
  }

  /**
   * Retries while the cluster is reported as unhealthy. Some changes require the member to have
   * been connected to all others for five seconds, and the members started at different times.
   */
  async #runWhenHealthy(args: readonly string[], at?: ClusterMember): Promise<string> {
    let text = "";
    await poll(
      `etcdctl ${args.join(" ")}`,
      async () => {
        text = await this.run(args, at);
        return !text.includes("etcdserver: unhealthy cluster");
      },
      30_000,
    );
    return text;
  }

  async tell(args: readonly string[], at?: ClusterMember): Promise<void> {
    const text = await this.#runWhenHealthy(args, at);
    this.printed.set(this.#commandOf(args), this.mask(text));
  }

  /** Returns the new member's ID, which is masked as ADDED from now on. */
  async tellAdded(args: readonly string[]): Promise<string> {
    const text = await this.#runWhenHealthy(args);
    const [, id = ""] = /^Member +([0-9a-f]+) /m.exec(text) ?? [];
    assert.notEqual(id, "", text);
    this.call(id, "ADDED");
    this.printed.set(this.#commandOf(args), this.mask(text));
    return id;
  }
}

/** Makes a fixed series of writes. Returns HashKV at three revisions, on which members agree. */
async function makeHistory(cluster: ProcessCluster): Promise<string[]> {
  const at = (index: number) => cluster.member(index % 3).client;
  for (let i = 0; i < 40; i += 1) {
    const key = Buffer.from(`k${i % 7}`);
    if (i % 5 === 4) await at(i).must(METHODS.deleteRange, { key });
    else await at(i).must(METHODS.put, { key, value: Buffer.from(`value ${i}`) });
  }
  const put = (name: string) => ({ put: { key: Buffer.from(name), value: Buffer.from("txn") } });
  await at(1).must(METHODS.txn, { success: [put("t/1"), put("t/2")] });
  await at(2).must(METHODS.leaseGrant, { id: 77n, ttl: 600n });
  await at(0).must(METHODS.put, { key: Buffer.from("leased"), lease: 77n });
  await at(1).must(METHODS.leaseRevoke, { id: 77n });
  await at(2).must(METHODS.compact, { revision: 20n, physical: true });
  const lines: string[] = [];
  for (const revision of [21n, 30n, 0n]) {
    const views = await Promise.all(
      cluster.members.map(async ({ client }) => {
        // A follower may be a moment behind; a linearizable read waits for it.
        await client.must(METHODS.range, { key: Buffer.from("k1") });
        const { hash, compactRevision } = await client.must(METHODS.hashKv, { revision });
        return `${revision}: ${hash}, compacted ${compactRevision}`;
      }),
    );
    assert.equal(new Set(views).size, 1, `members disagree: ${views.join("; ")}`);
    lines.push(views[0] ?? "");
  }
  return lines;
}

async function idsOf(cluster: ProcessCluster): Promise<unknown> {
  const { header, members } = await cluster
    .member(0)
    .client.must(METHODS.memberList, { linearizable: true });
  const list = members.map(({ id, name, peerUrls, clientUrls }) => {
    return `${id.toString(16)} ${name} ${peerUrls} ${clientUrls}`;
  });
  return { cluster: header?.clusterId.toString(16), list };
}

function sortLines(text: string): string {
  return text.split("\n").sort().join("\n");
}

async function tellStatus(teller: Teller, leader: ClusterMember): Promise<void> {
  await teller.tell(["member", "list"]);
  await teller.tell(["member", "list", "-w", "table"]);
  // Mask the header's member ID and term, which differ between the two clusters.
  for (const format of ["json", "fields"]) {
    const text = await teller.run(["member", "list", "-w", format], leader);
    const shown = text.replace(
      /("member_id":|"MemberID" : |"raft_term":|"RaftTerm" : )\d+/g,
      "$1N",
    );
    teller.printed.set(`member list ${format}`, shown);
  }
  const status = await teller.run(["endpoint", "status", "--cluster"], leader);
  const rows = status.split("\n").filter((line) => line.startsWith("http"));
  const columns = rows.map((row) => row.split(", "));
  // etcdctl 3.6 added four columns before "is leader".
  const leaderAt = COMPARED_SERIES >= "3.6" ? 8 : 4;
  assert.equal(columns.filter((row) => row[leaderAt] === "true").length, 1, "one leader");
  const shown = columns.map((row) => {
    const [url, id, version = ""] = row;
    const [, isLearner, , , , ...rest] = row.slice(leaderAt);
    return [url, id, version.slice(0, 3), isLearner, ...rest].join(", ");
  });
  teller.printed.set("endpoint status", sortLines(shown.join("\n")));
  const health = teller.mask(await teller.run(["endpoint", "health", "--cluster"], leader));
  teller.printed.set("endpoint health", sortLines(health));
  const hashes = await teller.run(["endpoint", "hashkv", "--cluster"], leader);
  assert.equal(new Set(hashes.match(/(, \d+)+$/gm)).size, 1, `HashKV differs:\n${hashes}`);
  teller.printed.set("endpoint hashkv", hashes);
}

/** Leadership is random, so the leader is masked as LEADER and one follower as OTHER. */
async function tellMoves(teller: Teller, cluster: ProcessCluster): Promise<void> {
  const leader = await cluster.leader();
  const [other] = cluster.members.filter((member) => member !== leader);
  assert.ok(other !== undefined);
  const id = (await other.id()).toString(16);
  teller.call((await leader.id()).toString(16), "LEADER");
  teller.call(id, "OTHER");
  teller.call(other.address, "ENDPOINT");
  await teller.tell(["move-leader", id], other);
  await teller.tell(["move-leader", id]);
  await teller.tell(["move-leader", "123"]);
  assert.equal(await cluster.leader(), other, "leadership did not move");
  teller.forget();
}

async function tellMembership(
  teller: Teller,
  taken: string,
  urls: readonly string[],
): Promise<void> {
  const [first = "", second = ""] = urls;
  const id = await teller.tellAdded(["member", "add", "x", "--peer-urls", first, "--learner"]);
  await teller.tell(["member", "add", "y", "--peer-urls", second, "--learner"]);
  await teller.tell(["member", "add", "z", "--peer-urls", taken]);
  // The new ID is random, and so is its position in the list.
  teller.printed.set(
    "list with a learner",
    sortLines(teller.mask(await teller.run(["member", "list"]))),
  );
  await teller.tell(["member", "promote", id]);
  await teller.tell(["member", "promote", "1234"]);
  await teller.tell(["member", "update", id, "--peer-urls", second]);
  await teller.tell(["member", "update", "1234", "--peer-urls", second]);
  // After this update, etcd's member list no longer shows a learner, though Raft still has one.
  const updated = sortLines(teller.mask(await teller.run(["member", "list"])));
  teller.printed.set("list updated", updated.replace(/^(ADDED.*), (true|false)$/m, "$1"));
  await teller.tell(["member", "remove", id]);
  await teller.tell(["member", "remove", id]);
  await teller.tell(["member", "remove", "1234"]);
  await teller.tell(["member", "list"]);
}

async function tellSnapshot(teller: Teller, cluster: ProcessCluster): Promise<void> {
  const path = join(temporaryDirectory("snapshot"), "snapshot.db");
  teller.call(path, "FILE");
  await teller.tell(["snapshot", "save", path]);
  const [member] = cluster.members;
  assert.ok(member !== undefined);
  await teller.tell(["snapshot", "save", path], member);
  assert.ok(statSync(path).size > 0);
  const status = await run(ETCDUTL, ["snapshot", "status", path, "-w", "json"], {
    env: { ETCDCTL_API: "3" },
  });
  const { revision } = JSON.parse(status.stdout) as { revision: number };
  teller.printed.set("snapshot status", `revision ${revision}, exit ${status.code}`);
  rmSync(path);
}

async function account(
  kind: Kind,
  network: SamePlaces | undefined,
  urls: readonly string[],
): Promise<{ account: Account; places: SamePlaces }> {
  const flags = compatFlags(kind);
  const cluster = await ProcessCluster.start(kind, {
    members: 3,
    token: "same-token",
    flags,
    ...(network === undefined ? {} : { network }),
  });
  try {
    const ids = await idsOf(cluster);
    const hashes = await makeHistory(cluster);
    const teller = new Teller(cluster);
    await tellStatus(teller, await cluster.leader());
    await tellMoves(teller, cluster);
    await tellMembership(teller, cluster.member(0).peerUrl, urls);
    await tellSnapshot(teller, cluster);
    const places = new SamePlaces(cluster.members.map((member) => member.place));
    return { account: { ids, hashes, printed: teller.printed }, places };
  } finally {
    await cluster.dispose();
  }
}

describe("etcdctl on a cluster", { skip }, () => {
  let theirs: Account;
  let ours: Account;

  before(async () => {
    const urls = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`];
    const etcd = await account("etcd", undefined, urls);
    theirs = etcd.account;
    ours = (await account(UNDER_TEST, etcd.places, urls)).account;
  });

  test("cluster: the same flags → the ids of members and cluster are etcd's (ID-01 ID-02 ID-04)", () => {
    assert.deepEqual(ours.ids, theirs.ids);
  });

  test("cluster: the same history → HashKV is etcd's on every member (MA-06)", () => {
    assert.deepEqual(ours.hashes, theirs.hashes);
  });

  test("etcdctl: member, endpoint, move-leader and snapshot → the same output as with etcd (CL-01 CL-06 CL-07 MA-08)", () => {
    assert.deepEqual([...ours.printed.keys()], [...theirs.printed.keys()]);
    for (const [step, text] of theirs.printed) assert.equal(ours.printed.get(step), text, step);
  });
});
