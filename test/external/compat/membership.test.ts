/**
 * Sends the same membership changes to three etcd members and three Holdfast members. Responses,
 * codes and messages must match. The last test covers where 3.7 deliberately differs from 3.4.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { type Answer, METHODS, type TestClient } from "../../support/harness/client.ts";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { COMPARED_SERIES, etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import type * as m from "../../support/harness/messages.ts";
import { freePort } from "../../support/harness/ports.ts";
import { compatFlags, type Kind, poll } from "../../support/harness/process.ts";

const { skip } = etcdBinaries();
/**
 * A URL on which nothing listens and whose port no test server gets. It is new each time, since a
 * URL that was removed in the same second would produce the removed ID.
 */
const freshUrl = async () => `http://127.0.0.1:${await freePort()}`;
const NEW_URL = await freshUrl();
const OTHER_URL = await freshUrl();
const UNHEALTHY = "14 etcdserver: unhealthy cluster";
const UNKNOWN_ID = 0x1234n;

/** A cluster whose responses are recorded with names in place of IDs and addresses. */
class Side {
  readonly cluster: ProcessCluster;
  readonly lines: string[] = [];
  /** The leader differs between runs, so members are named by role. */
  readonly #roles = new Map<string, string>();
  readonly #urlNames = new Map<string, string>();

  private constructor(cluster: ProcessCluster, leader: ClusterMember) {
    this.cluster = cluster;
    for (const member of cluster.members) {
      const role = member === leader ? "leader" : "follower";
      this.#roles.set(member.name, role);
      this.#urlNames.set(member.peerUrl, `url-of-${role}`);
    }
  }

  static async start(kind: Kind): Promise<Side> {
    const flags = compatFlags(kind);
    const cluster = await ProcessCluster.start(kind, { members: 3, flags });
    return new Side(cluster, await cluster.leader());
  }

  #list(members: readonly m.Member[]): string {
    const rows = members.map(({ name, peerUrls, isLearner }) => {
      const urls = peerUrls.map((url) => this.#urlNames.get(url) ?? "new-url");
      return `${this.#roles.get(name) ?? "unstarted"}${isLearner ? "(learner)" : ""}=${urls.join("+")}`;
    });
    return rows.sort().join(" ");
  }

  #show(answer: Answer<object>): string {
    if (!answer.ok) return `${answer.refusal.code} ${answer.refusal.message}`;
    const { members = [] } = answer.value as { members?: readonly m.Member[] };
    return `ok ${this.#list(members)}`;
  }

  note(what: string, answer: Answer<object>): void {
    this.lines.push(`${what}: ${this.#show(answer)}`);
  }

  /** Retries until the members have been connected long enough to allow membership changes. */
  async onceHealthy<T extends object>(
    what: string,
    ask: () => Promise<Answer<T>>,
  ): Promise<Answer<T>> {
    let answer = await ask();
    await poll(
      `${what} of a healthy cluster`,
      async () => {
        if (!answer.ok && this.#show(answer) === UNHEALTHY) answer = await ask();
        return answer.ok || this.#show(answer) !== UNHEALTHY;
      },
      20_000,
    );
    this.note(what, answer);
    return answer;
  }

  async doneOnceHealthy<T extends object>(what: string, ask: () => Promise<Answer<T>>): Promise<T> {
    const answer = await this.onceHealthy(what, ask);
    if (!answer.ok) throw new Error(`${what}: ${this.#show(answer)}`);
    return answer.value;
  }
}

/** The ID of a member added at run time is a hash of its URLs and the time in seconds (ID-01). */
function isRuntimeId(id: bigint, url: string, fromSeconds: number, toSeconds: number): boolean {
  for (let at = fromSeconds; at <= toSeconds; at += 1) {
    const digest = createHash("sha1").update(`${url}${at}`).digest();
    if (digest.readBigUInt64BE(0) === id) return true;
  }
  return false;
}

const nowSeconds = () => Math.floor(Date.now() / 1000);

async function refusedUrls(side: Side, client: TestClient): Promise<void> {
  const bad = [[], ["bad"], ["ftp://a:1"], ["http://a"], ["http://a:1/path"], [NEW_URL, "http://"]];
  for (const peerUrls of bad) {
    side.note(`add [${peerUrls}]`, await client.call(METHODS.memberAdd, { peerUrls }));
  }
}

/** Adds a learner that never starts, and tries the changes that must then be rejected. */
async function learnerConflicts(side: Side, asked: ClusterMember[]): Promise<bigint> {
  const [leader] = asked as [ClusterMember];
  const before = nowSeconds();
  const added = await side.doneOnceHealthy("add learner", () =>
    leader.client.call(METHODS.memberAdd, { peerUrls: [NEW_URL], isLearner: true }),
  );
  const id = added.member?.id ?? 0n;
  assert.ok(isRuntimeId(id, NEW_URL, before - 1, nowSeconds() + 1), "the learner's id");
  for (const { client, name } of asked) {
    const role = name === leader.name ? "leader" : "follower";
    const another = { peerUrls: [OTHER_URL], isLearner: true };
    await side.onceHealthy(`second learner, ${role}`, () =>
      client.call(METHODS.memberAdd, another),
    );
    const same = { peerUrls: [OTHER_URL, NEW_URL] };
    await side.onceHealthy(`same URL, ${role}`, () => client.call(METHODS.memberAdd, same));
    side.note(`promote it, ${role}`, await client.call(METHODS.memberPromote, { id }));
    const voter = await leader.id();
    side.note(`promote voter, ${role}`, await client.call(METHODS.memberPromote, { id: voter }));
    const unknown = { id: UNKNOWN_ID };
    side.note(`promote unknown, ${role}`, await client.call(METHODS.memberPromote, unknown));
  }
  return id;
}

async function updates(side: Side, client: TestClient, ids: readonly bigint[]): Promise<void> {
  const [first = 0n, , thirdUrlOwner = 0n] = ids;
  const { members } = await client.must(METHODS.memberList, { linearizable: true });
  const taken = members.find(({ id }) => id === thirdUrlOwner)?.peerUrls ?? [];
  const own = members.find(({ id }) => id === first)?.peerUrls ?? [];
  const update = async (what: string, id: bigint, peerUrls: string[]) =>
    side.note(what, await client.call(METHODS.memberUpdate, { id, peerUrls }));
  await update("update unknown", UNKNOWN_ID, [OTHER_URL]);
  await update("update to another's URL", first, taken);
  await update("update to its own URL", first, own);
}

async function removals(side: Side, client: TestClient, learner: bigint): Promise<void> {
  const remove = async (what: string, id: bigint) =>
    side.note(what, await client.call(METHODS.memberRemove, { id }));
  await remove("remove unknown", UNKNOWN_ID);
  await remove("remove learner", learner);
  await remove("remove learner again", learner);
  const promoted = await client.call(METHODS.memberPromote, { id: learner });
  side.note("promote removed", promoted);
}

async function transfers(side: Side, asked: ClusterMember[]): Promise<void> {
  const [leader, follower] = asked as [ClusterMember, ClusterMember];
  const move = async (what: string, member: ClusterMember, targetId: bigint) =>
    side.note(what, await member.client.call(METHODS.moveLeader, { targetId }));
  await move("move, asked of a follower", follower, await follower.id());
  await move("move to unknown", leader, UNKNOWN_ID);
  await move("move to itself", leader, await leader.id());
}

/** Tries membership changes with a voter that never starts, then with a voter that is down. */
async function strictChecks(side: Side, asked: ClusterMember[]): Promise<void> {
  const [leader, follower, down] = asked as [ClusterMember, ClusterMember, ClusterMember];
  const { client } = leader;
  const [liveId, downId] = [await follower.id(), await down.id()];
  const added = await side.doneOnceHealthy("add voter", async () =>
    client.call(METHODS.memberAdd, { peerUrls: [await freshUrl()] }),
  );
  const id = added.member?.id ?? 0n;
  side.note("remove voter that never started", await client.call(METHODS.memberRemove, { id }));
  await down.kill();
  // Try adding a learner until the leader notices the dead member. A voter added too early would
  // leave two live voters of four, and then no member could be removed.
  await poll("the leader notices", async () => {
    const asLearner = { peerUrls: [await freshUrl()], isLearner: true };
    const answer = await client.call(METHODS.memberAdd, asLearner);
    if (!answer.ok) return answer.refusal.message.includes("unhealthy");
    await client.must(METHODS.memberRemove, { id: answer.value.member?.id ?? 0n });
    return false;
  });
  const one = { peerUrls: [await freshUrl()] };
  side.note("add voter with one down", await client.call(METHODS.memberAdd, one));
  side.note(
    "add learner with one down",
    await client.call(METHODS.memberAdd, { ...one, isLearner: true }),
  );
  side.note("remove live one", await client.call(METHODS.memberRemove, { id: liveId }));
  side.note("remove the one down", await client.call(METHODS.memberRemove, { id: downId }));
}

async function story(side: Side): Promise<void> {
  const leader = await side.cluster.leader();
  const asked = [leader, ...(await side.cluster.followers())];
  const ids = await Promise.all(asked.map((member) => member.id()));
  await refusedUrls(side, leader.client);
  const learner = await learnerConflicts(side, asked.slice(0, 2));
  await updates(side, leader.client, ids);
  await removals(side, leader.client, learner);
  await transfers(side, asked);
  await strictChecks(side, asked);
}

/**
 * etcd is retried after a timeout. A busy etcd may lose its leader for a moment, and it sometimes
 * drops a change that directly follows another (1 in 4,000 on an idle machine).
 */
const ETCD_TRIES_MAX = 3;
const CUT = /14 etcdserver: request timed out$|\b4 Deadline exceeded/;

async function told(kind: Kind, ask: (side: Side) => Promise<void>): Promise<string[]> {
  const side = await Side.start(kind);
  try {
    await ask(side);
    return side.lines;
  } finally {
    await side.cluster.dispose();
  }
}

async function toldByEtcd(ask: (side: Side) => Promise<void>): Promise<string[]> {
  for (let attempt = 1; ; attempt += 1) {
    const isLast = attempt === ETCD_TRIES_MAX;
    try {
      const lines = await told("etcd", ask);
      if (isLast || !lines.some((line) => CUT.test(line))) return lines;
    } catch (error) {
      if (isLast || !CUT.test(String(error))) throw error;
    }
  }
}

/** Runs the scenario on both clusters. Returns their responses, etcd's first. */
async function bothTold(ask: (side: Side) => Promise<void>): Promise<[string[], string[]]> {
  return await Promise.all([toldByEtcd(ask), told("holdfast", ask)]);
}

const options = { skip, timeout: 90_000 };

test(
  "membership: conflicting changes → the same errors as etcd (CL-01 CL-02 CL-03 CL-04 CL-05 CL-08 MA-08 ID-01)",
  options,
  async () => {
    const [etcd, holdfast] = await bothTold(story);
    assert.deepEqual(holdfast, etcd);
    assert.ok(etcd.length > 25);
  },
);

test(
  "membership: updating a learner, and adding two voters in a row (CL-02, CL-06)",
  options,
  async () => {
    const [etcd, holdfast] = await bothTold(async (side) => {
      const { client } = await side.cluster.leader();
      const learner = await side.doneOnceHealthy("add learner", async () =>
        client.call(METHODS.memberAdd, { peerUrls: [await freshUrl()], isLearner: true }),
      );
      const id = learner.member?.id ?? 0n;
      const moved = { id, peerUrls: [await freshUrl()] };
      side.note("update learner", await client.call(METHODS.memberUpdate, moved));
      await client.must(METHODS.memberRemove, { id });
      await side.doneOnceHealthy("add voter", async () =>
        client.call(METHODS.memberAdd, { peerUrls: [await freshUrl()] }),
      );
      const second = { peerUrls: [await freshUrl()] };
      side.note("add second voter", await client.call(METHODS.memberAdd, second));
    });
    const three = "follower=url-of-follower follower=url-of-follower leader=url-of-leader";
    const added = `add learner: ok ${three} unstarted(learner)=new-url`;
    const voter = `add voter: ok ${three} unstarted=new-url`;
    assert.deepEqual(holdfast, [
      added,
      `update learner: ok ${three} unstarted(learner)=new-url`,
      voter,
      `add second voter: ok ${three} unstarted=new-url unstarted=new-url`,
    ]);
    if (COMPARED_SERIES !== "3.4") return assert.deepEqual(etcd, holdfast);
    // After the update, 3.4 lists the learner as a voter, though Raft still treats it as a learner.
    const shownAsVoter = `update learner: ok ${three} unstarted=new-url`;
    assert.deepEqual(etcd, [added, shownAsVoter, voter, `add second voter: ${UNHEALTHY}`]);
  },
);
