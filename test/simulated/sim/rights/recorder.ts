/**
 * Records a run's history of rights. The log gives the order of the changes, including those whose
 * outcome the administrator never learned. What each change means is left to the specification.
 */
import { EtcdError } from "#errors";
import type { PeerInfo } from "#io";
import type { AppliedEntry } from "#member";
import { type Change, changed, NO_RIGHTS } from "../../../support/model/permissions.ts";
import type { Access, Period, RightsHistory } from "../../../support/model/rights-checks.ts";
import type { SimulatedCluster } from "../../cluster/harness.ts";
import type { ClusterMember, ClusterNode } from "../../cluster/node.ts";
import { certificateOf } from "../../cluster/node-rpc.ts";
import { changeIn } from "./changes.ts";

export interface OpenCall {
  record(
    access: Pick<Access, "text" | "kind" | "credential" | "needs" | "outcome" | "revision">,
  ): void;
  end(): void;
}

export class RightsRecorder implements RightsHistory {
  readonly periods: (Period & { index: number })[] = [{ rights: NO_RIGHTS, revision: 0, index: 0 }];
  readonly accesses: Access[] = [];
  readonly acknowledged: { change: Change; from: number; to: number }[] = [];
  readonly #cluster: SimulatedCluster;
  /** The members whose client port is open, each with the period in which it started. */
  readonly #started = new WeakMap<ClusterMember, number>();

  /** Create it before the members start. */
  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster;
    cluster.onStarted = (member) => this.#follow(member);
  }

  /** The current period. */
  get now(): number {
    return this.periods.length - 1;
  }

  get current(): Period {
    return this.periods[this.now]!;
  }

  /** The hosts that accept clients. */
  get open(): ClusterNode[] {
    return this.#cluster.live.filter(({ running }) => this.#started.has(running));
  }

  /** Notes what is known when a call begins. */
  begin(dialed: ClusterNode, peer: PeerInfo): OpenCall {
    const { nodes, forwarded } = this.#cluster;
    const knowing = nodes.filter(({ revoked }) => revoked.has(certificateOf(peer)));
    const known = {
      from: this.now,
      applied: this.#appliedOn(dialed),
      started: this.#started.get(dialed.running)!,
      isReplica: dialed.isReplica,
      isRevocationKnown: false,
    };
    const end = forwarded.follow(peer, (server) => {
      known.applied = Math.min(known.applied, this.#appliedOn(server));
      known.started = Math.min(known.started, this.#appliedOn(server));
      known.isRevocationKnown ||= knowing.includes(server);
    });
    return { end, record: (access) => this.accesses.push({ ...access, ...known, to: this.now }) };
  }

  #appliedOn({ running }: ClusterNode): number {
    const { appliedIndex } = running.core.state.current.machine;
    return this.periods.findLastIndex(({ index }) => index <= appliedIndex);
  }

  #follow(member: ClusterMember): void {
    const { now } = this;
    const ignore = (): void => undefined;
    member.observeChanges({
      ...{ proposed: ignore, membershipChanged: ignore, storeReplaced: ignore },
      applied: (entry) => this.#applied(entry, member.currentRevision),
    });
    // As the server does, open the client port once the member has caught up or can forward.
    const forwards = member.servingReport.forwardsAtStart.then(() => true);
    void Promise.race([member.published, forwards]).then(
      (isOpen) => isOpen && this.#started.set(member, now),
    );
  }

  #applied({ index, request: { operation }, outcome }: AppliedEntry, revision: number): void {
    if (operation.kind !== "auth" || outcome instanceof EtcdError) return;
    const change = changeIn(operation.auth);
    if (change === undefined || index <= this.periods[this.now]!.index) return;
    this.periods.push({ rights: changed(this.current.rights, change), revision, index });
    this.#cluster.note(`period ${this.now} of the rights begins: ${JSON.stringify(change)}`);
  }
}
