/**
 * Generates traffic on a simulated cluster and checks its history:
 *
 *   const traffic = new ClusterTraffic(cluster, { profile, prng });
 *   traffic.start();  ... faults ...  await traffic.stop();  await cluster.heal();
 *   await traffic.finish();  const problems = traffic.problems();
 */
import type { Prng } from "#base";
import { readRange } from "../../support/fixtures/read-range.ts";
import { type Call, kv, type Problem } from "../../support/model/history.ts";
import type { Profile } from "../../support/model/profiles.ts";
import { revisionProblems } from "../../support/model/revision-checks.ts";
import { Traffic } from "../../support/model/traffic.ts";
import { checkRun } from "../../support/model/checker.ts";
import type { SimulatedCluster } from "./harness.ts";
import { EtcdError } from "#errors";
import { emptyRangeRequest } from "#wire";
import type { StoreContent } from "../../support/model/store-checks.ts";
import { MemberEndpoint } from "./member-endpoint.ts";
import { pairOf } from "./model-messages.ts";
import type { ClusterMember, ClusterNode } from "./node.ts";
import { RpcEndpoint } from "./rpc-endpoint.ts";

export interface ClusterTrafficOptions {
  readonly profile: Profile;
  readonly prng: Prng;
  /** Fraction of watch responses after which the client applies backpressure for a while. */
  readonly slowness?: number;
  /** The fraction by which a member's clock may run faster than the checker's, such as 0.05. */
  readonly drift?: number;
  /** Clients call the RPC handlers, and those with an odd number know only one member. */
  readonly usesRpc?: boolean;
}

/** The key that the harness writes in `untilApplied`. */
const OWN_KEY = "even";
/** Roughly how many old revisions are checked in each member's store. */
const OLD_REVISIONS_MAX = 20;
/** Longest delay between a lease's expiry and its revocation, not counting elections. */
const REVOKE_SLACK_MS = 4_000;

export class ClusterTraffic {
  readonly traffic: Traffic;
  readonly #cluster: SimulatedCluster;
  readonly #drift: number;
  readonly #options: ClusterTrafficOptions;
  readonly #endpoints = new WeakMap<ClusterMember, RpcEndpoint>();
  /** The only host that a client knows. */
  readonly #pinned = new Map<string, ClusterNode>();
  #waitingStreams: string[] = [];

  constructor(cluster: SimulatedCluster, options: ClusterTrafficOptions) {
    this.#cluster = cluster;
    this.#drift = options.drift ?? 0;
    this.#options = options;
    const world = {
      endpoints: (client: string) =>
        this.#nodesOf(client)
          .filter((node) => !node.mayLie && (!node.isReplica || node.running.replica.isServing))
          .map((node) => this.#endpointOf(node)),
      sleep: (ms: number) =>
        new Promise<void>((resolve) => void cluster.time.after(ms, () => resolve())),
      nowMs: () => cluster.nowMs,
    };
    this.traffic = new Traffic(world, options.profile, options.prng);
  }

  #nodesOf(client: string): ClusterNode[] {
    const { live, nodes } = this.#cluster;
    const { usesRpc, prng } = this.#options;
    if (usesRpc !== true || !/[13579]$/.test(client)) return live;
    const known = nodes.find((node) => node === this.#pinned.get(client) && !node.wasRemoved);
    const pinned = known ?? prng.pick(nodes);
    this.#pinned.set(client, pinned);
    return live.filter((node) => node === pinned);
  }

  #endpointOf(node: ClusterNode): MemberEndpoint | RpcEndpoint {
    const { usesRpc, prng, slowness = 0 } = this.#options;
    if (usesRpc !== true) return new MemberEndpoint(this.#cluster, node, slowness);
    // A forwarded stream can have a window of responses queued, which must be read by the end.
    const isSlow = (): boolean => !this.traffic.side.isOver && prng.chance(slowness);
    const known = this.#endpoints.get(node.running);
    const endpoint = known ?? new RpcEndpoint(this.#cluster, node, isSlow);
    this.#endpoints.set(node.running, endpoint);
    return endpoint;
  }

  get asked(): number {
    return this.traffic.side.recorder.calls.length;
  }

  get answered(): number {
    return this.traffic.side.answered;
  }

  get refusals(): number {
    return this.traffic.side.refusals;
  }

  start(): void {
    this.traffic.start();
  }

  /** Stops new calls and waits for those in flight. Advances simulated time. */
  stop(): Promise<void> {
    return this.#cluster.settled(this.traffic.stop());
  }

  /** On a healed cluster, advances simulated time until leases and watches have settled. */
  async finish(): Promise<void> {
    const cluster = this.#cluster;
    const { electionTimeoutMs } = cluster.settings;
    await cluster.settled(this.traffic.quieted);
    await cluster.run(this.traffic.leaseMaxMs + electionTimeoutMs * 2 + REVOKE_SLACK_MS);
    await cluster.untilApplied();
    await cluster.run(1_000);
    this.#waitingStreams = cluster.live.flatMap(
      ({ running }) => this.#endpoints.get(running)?.waitingStreams ?? [],
    );
    this.traffic.end();
  }

  /** The violations found, if any. Other clients may have compacted up to `compacted`. */
  problems(compacted = 0): Problem[] {
    const cluster = this.#cluster;
    const { chronicle } = cluster.invariants;
    const endRevision = Math.max(...cluster.live.map(({ running }) => running.currentRevision));
    const leasesLeft = cluster.live.flatMap(({ host, running }) =>
      running.leases.list().map((id) => `${id} on ${host}`),
    );
    const leaseToleranceMs = (this.traffic.leaseMaxMs * this.#drift) / (1 + this.#drift);
    const record = this.traffic.record(chronicle, endRevision);
    const calls = [...record.calls, ...this.#ownCalls(record.calls.length)];
    const compactedRevision = compacted;
    const stores = cluster.live.map(({ host, running }) => storeOf(host, running));
    const ending = { leasesLeft, leaseToleranceMs, compactedRevision, stores };
    return [
      ...checkRun({ ...record, calls }, ending),
      ...(this.#options.usesRpc === true ? revisionProblems(record) : []),
      ...this.#waitingStreams.map((name) => ({ check: "watch", text: `${name} lacks a response` })),
    ];
  }

  /** The harness's own puts (from `untilApplied`), as client calls with an unknown outcome. */
  #ownCalls(firstId: number): Call[] {
    const events = [...this.#cluster.invariants.chronicle.values()].flat();
    const own = events.filter(({ pair }) => pair.key === OWN_KEY);
    return own.map(({ pair }, at) => ({
      id: firstId + at,
      client: "harness",
      member: "any",
      request: kv([{ kind: "put", key: OWN_KEY, value: pair.value, lease: "0" }]),
      calledAt: 0,
      calledMs: 0,
      returnedAt: Number.POSITIVE_INFINITY,
      returnedMs: Number.POSITIVE_INFINITY,
      outcome: { kind: "unknown", error: "not recorded" },
    }));
  }

  /** Throws if there is any violation. */
  check(): void {
    const problems = this.problems();
    if (problems.length === 0) return;
    throw new Error(problems.map(({ check, text }) => `${check}: ${text}`).join("\n"));
  }
}

/** A member's local contents at the current revision and at a sample of older ones. */
function storeOf(member: string, running: ClusterMember): StoreContent {
  const at = (revision: number) => {
    const found = readRange(running, {
      ...emptyRangeRequest(),
      key: "a",
      rangeEnd: "z",
      revision,
    });
    return found instanceof EtcdError ? found.message : found.kvs.map((kv) => pairOf(kv));
  };
  const { currentRevision } = running;
  const oldest = Math.max(1, running.core.state.current.store.compactRevision);
  const step = Math.max(1, Math.floor((currentRevision - oldest) / OLD_REVISIONS_MAX));
  const states = new Map<number, ReturnType<typeof at>>();
  for (let revision = oldest; revision < currentRevision; revision += step) {
    states.set(revision, at(revision));
  }
  states.set(currentRevision, at(0));
  return { member, states };
}
