/**
 * A cluster of real processes with traffic, a HistoryWatcher on each member, and checks on the
 * recorded history.
 */
import type { Prng } from "#base";
import { METHODS } from "../../support/harness/client.ts";
import type { ProcessCluster, ClusterMember } from "../../support/harness/cluster.ts";
import { poll } from "../../support/harness/process.ts";
import type { Problem } from "../../support/model/history.ts";
import type { Profile } from "../../support/model/profiles.ts";
import type { StoreContent } from "../../support/model/store-checks.ts";
import { Traffic } from "../../support/model/traffic.ts";
import { checkRun } from "../../support/model/checker.ts";
import { chronicleOf } from "./chronicle.ts";
import { VALUE_PADDING } from "../../support/harness/compression.ts";
import { HistoryWatcher } from "./history-watcher.ts";
import { pairOf, ProcessEndpoint } from "./process-endpoint.ts";

const CATCH_UP_MS_MAX = 60_000;
const SHOWN_MS_MAX = 30_000;

export class CheckedCluster {
  readonly cluster: ProcessCluster;
  readonly traffic: Traffic;
  /** Members that clients do not ask: learners, and those about to be removed. */
  readonly #hidden = new Set<ClusterMember>();
  readonly #historyWatchers = new Map<ClusterMember, HistoryWatcher>();

  constructor(cluster: ProcessCluster, profile: Profile, prng: Prng) {
    this.cluster = cluster;
    const world = {
      endpoints: () =>
        cluster.running
          .filter((member) => !this.#hidden.has(member))
          .map((member) => new ProcessEndpoint(member)),
      sleep: (ms: number) => new Promise<void>((resolve) => void setTimeout(resolve, ms)),
      nowMs: () => performance.now(),
    };
    this.traffic = new Traffic(world, { ...profile, valuePadding: VALUE_PADDING }, prng);
    for (const member of cluster.members) this.watch(member);
  }

  hide(member: ClusterMember): void {
    this.#hidden.add(member);
  }

  reveal(member: ClusterMember): void {
    this.#hidden.delete(member);
  }

  /** Watches the member from the first revision, so that its whole history can be compared. */
  watch(member: ClusterMember): void {
    const { recorder } = this.traffic.side;
    this.#historyWatchers.set(member, new HistoryWatcher(new ProcessEndpoint(member), recorder));
  }

  unwatch(member: ClusterMember): void {
    this.#historyWatchers.get(member)?.drop();
    this.#historyWatchers.delete(member);
  }

  /** Returns all problems so far. No request may be in flight, and all members must be running. */
  async verdict(options: {
    readonly haveLeasesEnded: boolean;
    /** Whether the clients' last watches must get every event, too. */
    readonly endsWatches?: boolean;
  }): Promise<Problem[]> {
    const { members } = this.cluster;
    const revisions = await Promise.all(members.map((member) => revisionOf(member)));
    const stores = await Promise.all(members.map((member) => storeOf(member)));
    // The stores may be newer than `revisions`, if a lease expired between the two reads.
    const read = stores.flatMap(({ states }) => [...states.keys()]);
    const endRevision = Math.max(...revisions, ...read);
    const leasesLeft = options.haveLeasesEnded ? await leasesOf(members) : [];
    const differences = await this.#differences(endRevision);
    const late = await this.#untilShown(endRevision);
    if (options.endsWatches) {
      // A write that timed out may have committed just now. The check names a watch that is stuck.
      const haveReached = () => this.traffic.watchesHaveReached(endRevision);
      await poll("the watches catch up", haveReached, SHOWN_MS_MAX).catch(() => undefined);
      this.traffic.end();
    }
    // No awaits from here on: another lease may expire, and the watches would record its events.
    const { chronicle, problems } = chronicleOf(this.traffic.side.recorder);
    const ending = { leasesLeft, leaseToleranceMs: 0, compactedRevision: 0, stores };
    const found = checkRun(this.traffic.record(chronicle, endRevision), ending);
    return [...late, ...problems, ...found, ...differences];
  }

  async #untilShown(revision: number): Promise<Problem[]> {
    const behind = (): [ClusterMember, HistoryWatcher][] =>
      [...this.#historyWatchers].filter(([, historyWatcher]) => historyWatcher.revision < revision);
    await poll("everything is shown", async () => behind().length === 0, SHOWN_MS_MAX).catch(
      () => undefined,
    );
    return behind().map(([{ name }, historyWatcher]) => ({
      check: "watch reliable",
      text: `a watch of everything on ${name} came to ${historyWatcher.revision}, not ${revision}`,
    }));
  }

  /** Checks that HashKV and the member list are the same on all members. */
  async #differences(revision: number): Promise<Problem[]> {
    const { members } = this.cluster;
    // A member may not have applied this revision yet, though another has reported it.
    await Promise.all(members.map((member) => revisionOf(member)));
    const views = await Promise.all(members.map((member) => viewOf(member, revision)));
    const problems: Problem[] = [];
    if (new Set(views.map(({ text }) => text)).size > 1) {
      const text = members.map(({ name }, at) => `${name}: ${views[at]?.text}`).join("; ");
      problems.push({ check: "members differ", text });
    }
    const known = views[0]?.memberCount ?? 0;
    if (known !== members.length) {
      const text = `the cluster lists ${known} members, there are ${members.length}`;
      problems.push({ check: "members differ", text });
    }
    return problems;
  }

  async dispose(): Promise<void> {
    this.traffic.side.isOver = true;
    this.traffic.end();
    for (const historyWatcher of this.#historyWatchers.values()) historyWatcher.drop();
    await this.cluster.dispose();
  }
}

/** The revision of a linearizable read, which also waits for the member to catch up. */
async function revisionOf(member: ClusterMember): Promise<number> {
  let revision = 0;
  await poll(
    `a linearizable read on ${member.name}`,
    async () => {
      const request = { key: Buffer.from("x") };
      const answer = await member.client.call(METHODS.range, request, { deadlineMs: 2_000 });
      if (answer.ok) revision = Number(answer.value.header?.revision ?? 0n);
      return answer.ok;
    },
    CATCH_UP_MS_MAX,
  );
  return revision;
}

async function storeOf(member: ClusterMember): Promise<StoreContent> {
  const request = { key: Buffer.from("a"), rangeEnd: Buffer.from("z"), serializable: true };
  const { header, kvs } = await member.client.must(METHODS.range, request);
  const states = new Map([[Number(header?.revision ?? 0n), kvs.map(pairOf)]]);
  return { member: member.name, states };
}

async function leasesOf(members: readonly ClusterMember[]): Promise<string[]> {
  const lists = await Promise.all(
    members.map(async (member) => {
      const { leases } = await member.client.must(METHODS.leaseLeases, {});
      return leases.map(({ id }) => `${id} on ${member.name}`);
    }),
  );
  return lists.flat();
}

async function viewOf(
  { client }: ClusterMember,
  revision: number,
): Promise<{ text: string; memberCount: number }> {
  const answer = await client.call(METHODS.hashKv, { revision: BigInt(revision) });
  // A member that has lost writes does not have this revision.
  const hash = answer.ok
    ? `hash ${answer.value.hash}, compacted ${answer.value.compactRevision}`
    : answer.refusal.message;
  const { members } = await client.must(METHODS.memberList, { linearizable: true });
  const list = members.map(
    (other) => `${other.id.toString(16)} ${other.name} ${other.peerUrls} ${other.isLearner}`,
  );
  const text = `${hash} at ${revision}, members ${list.join("; ")}`;
  return { text, memberCount: members.length };
}
