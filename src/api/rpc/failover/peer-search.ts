/**
 * Finds a peer that can serve this member's clients, by connecting to all voters and asking for
 * their status. The connections are opened only when this member needs to forward calls.
 *
 * Time is counted in heartbeats, so that a pause of this process is not mistaken for a silent peer.
 */
import { ClientGroup } from "#grpc";
import { isReady, isStall } from "#member";
import { quorumSize } from "#quorum";
import type { RpcOptions } from "../options.ts";
import { PeerLink } from "./peer-link.ts";
import type { Reach } from "./route.ts";

/** Durations, in election timeouts. */
const TIMES = {
  /**
   * How long calls wait for a peer to be found. If this member is being repaired rather than
   * stalled, they wait longer, because without a peer they would fail at once.
   */
  search: { stall: 0.4, repair: 2 },
  /** A member that has sent no status for this long gets no more calls. */
  silent: 1,
  /**
   * After this much silence the link is closed, which fails its open calls. A peer that does not
   * support forwarding is also dialed again after this time.
   */
  dead: 5,
  redial: 0.3,
  /** Links stay open this long after a recovery, since a slow member may soon need them again. */
  linger: 2,
  /** Replication is under way if an entry was applied within this time. */
  replicating: 1,
  /** How long forwarding pauses after it has filled a link that replication needs. */
  pause: 1,
} as const;

export class PeerSearch {
  reach: Reach = "nobody";
  /** The link to forward calls over. Defined if and only if `reach` is "peer". */
  link: PeerLink | undefined;
  isWanted = false;
  readonly #options: RpcOptions;
  readonly #group: ClientGroup;
  readonly #onChange: () => void;
  readonly #links = new Map<bigint, PeerLink>();
  /** Heartbeats since the search began or ended, or since a serving peer was last available. */
  #ticks = 0;
  #applied: number | undefined;
  #ticksSinceApplied = Number.POSITIVE_INFINITY;
  #ticksSinceCongested = Number.POSITIVE_INFINITY;

  /** `onChange` is called when `reach` or `link` has changed. */
  constructor(options: RpcOptions, onChange: () => void) {
    this.#options = options;
    this.#group = new ClientGroup(options);
    this.#onChange = onChange;
  }

  get isIdle(): boolean {
    return !this.isWanted && this.#links.size === 0;
  }

  want(isWanted: boolean): void {
    if (isWanted === this.isWanted) return;
    this.isWanted = isWanted;
    this.#ticks = 0;
    this.#applied = undefined;
    this.#ticksSinceApplied = Number.POSITIVE_INFINITY;
    this.#dial();
    this.#choose();
  }

  heartbeat(): void {
    this.#ticks = this.link === undefined ? this.#ticks + 1 : 0;
    const isUnneeded = !this.isWanted && this.#isPast(this.#ticks, TIMES.linger);
    for (const link of [...this.#links.values()]) {
      link.heartbeat();
      const hasEnded = link.phase === "ended" && this.#isPast(link.silentTicks, TIMES.redial);
      const isDone = (hasEnded || isUnneeded) && !link.hasCalls;
      if (!isDone && !this.#isPast(link.silentTicks, TIMES.dead)) continue;
      this.#links.delete(link.id);
      link.close();
    }
    this.#ticksSinceCongested += 1;
    if (this.isWanted) this.#watchCongestion();
    this.#dial();
    this.#choose();
  }

  /**
   * Raft's messages share the network with forwarded calls, and only they can end the stall. While
   * none are being applied, as with a hung disk, a pause would gain nothing.
   */
  #watchCongestion(): void {
    const { member, heartbeatMs } = this.#options;
    const applied = member.status().raftAppliedIndex;
    const hasApplied = applied > (this.#applied ?? applied);
    this.#applied = applied;
    this.#ticksSinceApplied = hasApplied ? 0 : this.#ticksSinceApplied + 1;
    const isCongested =
      !this.#isPast(this.#ticksSinceApplied, TIMES.replicating) &&
      [...this.#links.values()].some(
        (link) => this.isHeard(link) && link.queuedMs > member.serving.thresholdTicks * heartbeatMs,
      );
    if (isCongested) this.#ticksSinceCongested = 0;
  }

  /** Whether the member at the other end is known to be alive. */
  isHeard({ status, silentTicks }: PeerLink): boolean {
    return status !== undefined && !this.#isPast(silentTicks, TIMES.silent);
  }

  close(): void {
    this.want(false);
    for (const link of this.#links.values()) link.close();
    this.#links.clear();
  }

  #isPast(ticks: number, electionTimeouts: number): boolean {
    const { heartbeatMs, electionTimeoutMs } = this.#options;
    return ticks * heartbeatMs >= electionTimeouts * electionTimeoutMs;
  }

  #dial(): void {
    if (!this.isWanted) return;
    const { member } = this.#options;
    for (const id of member.peerCalls.voters) {
      if (id === member.id || this.#links.has(id)) continue;
      this.#links.set(id, new PeerLink(this.#options, this.#group, id, () => this.#choose()));
    }
  }

  /**
   * Chooses the peer to forward to: the first that reports that it is serving, which is usually the
   * nearest. The choice is kept for as long as that peer serves.
   */
  #choose(): void {
    const { member, logger } = this.#options;
    const { peerCalls, serving } = member;
    // If this member is merely slow, do not forward over a slow or lossy link: it would not help.
    const isPoor = ({ id, dialTicks }: PeerLink): boolean =>
      peerCalls.isLossy(id) || dialTicks > serving.thresholdTicks;
    const serves = (one: PeerLink | undefined): boolean =>
      one?.status?.isServing === true &&
      this.isHeard(one) &&
      !(serving.state === "slow" && isPoor(one));
    const mayForward = this.isWanted && this.#isPast(this.#ticksSinceCongested, TIMES.pause);
    const link = mayForward ? [this.link, ...this.#links.values()].find(serves) : undefined;
    const reach = link === undefined ? this.#reachWithoutPeer() : "peer";
    if (link === this.link && reach === this.reach) return;
    if (link !== undefined) {
      const fields = { reason: serving.state, "remote-peer-id": link.id.toString(16) };
      logger.info("forwarding client calls to another member", fields);
    } else if (this.link !== undefined) logger.info("stopped forwarding client calls");
    this.link = link;
    this.reach = reach;
    peerCalls.forwardsTo = link?.id;
    this.#onChange();
  }

  #reachWithoutPeer(): Reach {
    if (!this.isWanted) return "nobody";
    const { id, peerCalls, serving } = this.#options.member;
    const links = [...this.#links.values()];
    const mayServe = links.some(({ phase }) => phase === "dialing" || phase === "open");
    const limit = isStall(serving.state) ? TIMES.search.stall : TIMES.search.repair;
    if (mayServe && !this.#isPast(this.#ticks, limit)) return "searching";
    // An etcd peer does not report its status. If an election may be in progress, assume that the
    // peer is alive and also waiting for a leader.
    const mayBeElection = serving.state === "cut off" && isReady(serving);
    const waiting = links.filter((one) =>
      one.phase === "unsupported" ? mayBeElection : this.isHeard(one),
    );
    const { voters } = peerCalls;
    const count = waiting.length + Number(voters.includes(id));
    return count >= quorumSize(voters.length) ? "quorum" : "nobody";
  }
}
