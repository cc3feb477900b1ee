/** Restarts hosts, and tracks which of them are damaged or are allowed to fail. */
import type { Flip } from "#fakes";
import { AlarmAction, type AlarmMember, AlarmType } from "#wire";
import type { SimulatedCluster } from "../../cluster/harness.ts";
import type { ClusterNode } from "../../cluster/node.ts";

/** The fewest voters at which the rest keep a quorum and can outvote a diverged member. */
const VOTERS_MIN = 3;
/** Store replacements that a member performs per day. If it needs more, it stays quarantined. */
const REPLACED_MAX = 2;
/**
 * How long a member still counts as damaged after it has recovered. An alarm may be in flight, or a
 * restarting member may see the alarm again before it has applied the deactivation.
 */
const GRACE_MS = 5_000;
/** How long the simulated operator takes to react. */
const OPERATOR_MS = 5_000;
/** Progress samples kept per host. Ten are taken per second. */
const LOOKS_KEPT = 25;
/** After this long, a proposed removal has either been applied or never will be. */
const REMOVAL_MS = 10_000;

/** The conditions that a damaged member must meet to count as recovered. */
interface Damage {
  readonly startsMin: number;
  /** The member was a learner, so it may come back as a learner. */
  readonly isLearner: boolean;
  /** Since when the member has been healthy; undefined while it is not. */
  rightSinceMs: number | undefined;
}

interface Look {
  readonly applied: number;
  readonly starts: number;
}

/** Whether the member has restarted if it had to, has a correct state, and has a leader. */
function isRight(node: ClusterNode, damage: Damage): boolean {
  const { member, counts } = node;
  if (member === undefined || counts.starts < damage.startsMin) return false;
  if (node.isArmed || node.isAstray || node.isStoreCorrupt) return false;
  return !member.isQuarantined && member.status().leader !== 0n;
}

function isUp({ member, process }: ClusterNode): boolean {
  return member !== undefined && !process.isPaused;
}

function isOfAll({ alarm, isScoped }: AlarmMember): boolean {
  return alarm === AlarmType.CORRUPT && isScoped !== true;
}

export function urlOf(host: string): string {
  return `http://${host}:2380`;
}

export class Hosts {
  readonly #cluster: SimulatedCluster;
  /** Number of active disk faults per host. */
  readonly #diskFaults = new Map<ClusterNode, number>();
  readonly #flips = new Map<ClusterNode, Flip[]>();
  /** Hosts whose disk has lost data, or whose state may have diverged. */
  readonly #damaged = new Map<ClusterNode, Damage>();
  /** When the most recent removal is certain to be over. */
  #removedUntilMs = 0;
  /** Recent progress samples per host, oldest first. */
  readonly #looks = new Map<ClusterNode, Look[]>();
  /** Since when a cluster-wide CORRUPT alarm has been active with all members up. */
  #stoppedSinceMs: number | undefined;
  /** Hosts to start as soon as they appear in the member list, and whether as replicas. */
  readonly #expected = new Map<string, boolean>();

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster;
  }

  /** While its disk has faults, a member is allowed to fail or refuse to start. */
  beginDiskFault(node: ClusterNode): void {
    this.#diskFaults.set(node, (this.#diskFaults.get(node) ?? 0) + 1);
    node.mayFail = true;
  }

  endDiskFault(node: ClusterNode): void {
    const left = (this.#diskFaults.get(node) ?? 1) - 1;
    this.#diskFaults.set(node, left);
    this.#allow(node);
  }

  /**
   * Marks the node as about to lose data. Returns false if that is unsafe, as when another member
   * has not recovered yet: data that two members lose may be gone for good.
   */
  mayDamage(node: ClusterNode): boolean {
    return this.#mayHurt(node, node.counts.starts + 1);
  }

  /** Like `mayDamage`, for corrupt records. Recovery needs no restart. */
  mayCorruptStore(node: ClusterNode): boolean {
    return this.#mayHurt(node, 0);
  }

  /** Like `mayDamage`, for entries that are applied wrongly. */
  mayMislead(node: ClusterNode): boolean {
    const members = this.#cluster.leader()?.running.members() ?? [];
    if (!members.some(({ id }) => id === node.id)) return false;
    return this.#mayHurt(node, 0);
  }

  #mayHurt(node: ClusterNode, startsMin: number): boolean {
    if (!this.areWhole || node.counts.storesReplaced >= REPLACED_MAX) return false;
    const members = this.#cluster.leader()?.running.members() ?? [];
    const voters = members.filter(({ isLearner }) => !isLearner);
    // Never damage one of two voters, since the quorum needs both. A sole host may be damaged.
    const isNeeded = voters.length < VOTERS_MIN && !node.isReplica;
    if (isNeeded && this.#cluster.nodes.length > 1) return false;
    const isLearner =
      node.isReplica || members.some((row) => row.id === node.member?.id && row.isLearner);
    this.#damaged.set(node, { startsMin, isLearner, rightSinceMs: undefined });
    return true;
  }

  /**
   * Holds back data-destroying faults during a member removal, or two of three members could be
   * lost. If the response is lost, the removal may still be applied later.
   */
  beginRemoval(): void {
    this.#removedUntilMs = this.#cluster.nowMs + REMOVAL_MS;
  }

  /** No member is known to be damaged, and no removal is in progress. */
  get areWhole(): boolean {
    this.#forgetWhole();
    return this.#damaged.size === 0 && this.#cluster.nowMs >= this.#removedUntilMs;
  }

  isWhole(node: ClusterNode): boolean {
    this.#forgetWhole();
    return !this.#damaged.has(node) && !node.mayBeDamaged;
  }

  areAllUp(): boolean {
    return this.#cluster.nodes.every(isUp);
  }

  /** Whether the node passed `index` long enough ago for a rollback to it to be detectable. */
  isAheadForLong(node: ClusterNode, index: number): boolean {
    const [oldest] = this.#looks.get(node) ?? [];
    if (oldest === undefined || oldest.applied <= index) return false;
    if (node.witnessDirectory !== undefined) return true;
    return this.#cluster.nodes.every((other) => {
      const [first] = this.#looks.get(other) ?? [];
      return first?.starts === other.counts.starts;
    });
  }

  /**
   * Forgets hosts that have recovered: for GRACE_MS they have been healthy and in the member list,
   * under whatever ID they have now.
   */
  #forgetWhole(): void {
    const leader = this.#cluster.leader();
    const members = leader?.running.members() ?? [];
    for (const [node, damage] of this.#damaged) {
      if (!this.#cluster.nodes.includes(node)) {
        this.#damaged.delete(node);
        continue;
      }
      const row = members.find(({ id }) => id === node.member?.id);
      const mayLearn = damage.isLearner || damage.startsMin === 0;
      const isMember = row !== undefined && (!row.isLearner || mayLearn);
      const hasAlarm = leader?.running.alarms().some(({ isScoped }) => isScoped) === true;
      if (!isMember || hasAlarm || !isRight(node, damage)) {
        damage.rightSinceMs = undefined;
        continue;
      }
      const { nowMs } = this.#cluster;
      damage.rightSinceMs ??= nowMs;
      if (nowMs - damage.rightSinceMs < GRACE_MS) continue;
      this.#damaged.delete(node);
      node.wasMisled = false;
      node.wasRolledBack = false;
      this.#allow(node);
    }
  }

  /** Updates `mayFail`. It stays set until the node has recovered, even if other faults end. */
  #allow(node: ClusterNode): void {
    const hasFaults = (this.#diskFaults.get(node) ?? 0) > 0;
    const hasFlips = (this.#flips.get(node)?.length ?? 0) > 0;
    node.mayFail = hasFaults || hasFlips || this.#damaged.has(node);
  }

  flipped(node: ClusterNode, flip: Flip): void {
    const flips = this.#flips.get(node) ?? [];
    this.#flips.set(node, [...flips, flip]);
    node.mayFail = true;
  }

  /** Starts this host once it is in the member list. The MemberAdd response may never arrive. */
  expect(host: string, isReplica = false): void {
    this.#expected.set(host, isReplica);
  }

  /** Called periodically. Tracks recovery, acts as the operator, and starts newly added hosts. */
  look(): void {
    this.#forgetWhole();
    this.#remember();
    this.#allowWrites();
    for (const [host, isReplica] of this.#expected) {
      for (const { running } of this.#cluster.live) {
        const members = [...running.members()];
        const row = members.find(({ peerUrls }) => peerUrls.includes(urlOf(host)));
        if (row === undefined) continue;
        const { clusterId } = running;
        this.#expected.delete(host);
        const node = this.#cluster.addHost(host);
        node.settings = { isReplica };
        const startMode = { kind: "join", clusterId, id: row.id, members } as const;
        node.startMode = () => Promise.resolve(startMode);
        this.restart([node]);
        break;
      }
    }
  }

  #remember(): void {
    for (const node of this.#cluster.nodes) {
      const looks = this.#looks.get(node) ?? [];
      this.#looks.set(node, looks);
      const applied = node.member?.status().raftAppliedIndex ?? 0;
      looks.push({ applied, starts: node.counts.starts });
      if (looks.length > LOOKS_KEPT) looks.shift();
    }
  }

  /**
   * Acts as the operator when a cluster-wide CORRUPT alarm blocks writes because too few members
   * answered to identify the diverged one: removes that member, disarms the alarm and adds a
   * replacement (docs/operating/one-member.md). Does not wait for a removed member's host, since a
   * removal may be applied after the operator's request timed out.
   */
  #allowWrites(): void {
    const leader = this.#cluster.leader();
    const stopped = leader?.running.alarms().find(isOfAll);
    const areMembersUp = this.#cluster.nodes.every((node) => node.wasRemoved || isUp(node));
    if (leader === undefined || stopped === undefined || !areMembersUp) {
      this.#stoppedSinceMs = undefined;
      return;
    }
    const { nowMs, nodes } = this.#cluster;
    this.#stoppedSinceMs ??= nowMs;
    if (nowMs - this.#stoppedSinceMs < OPERATOR_MS) return;
    this.#stoppedSinceMs = undefined;
    const wrong = nodes.find(({ isAstray }) => isAstray);
    this.#choose(leader, stopped, wrong).catch((error: unknown) => {
      this.#cluster.note(`an operator is refused: ${String(error)}`);
    });
  }

  async #choose(leader: ClusterNode, stopped: AlarmMember, wrong?: ClusterNode): Promise<void> {
    const cluster = this.#cluster;
    const { memberId, alarm } = stopped;
    cluster.note(`an operator chooses: ${wrong?.host ?? "nobody"} is wrong`);
    if (wrong !== undefined) {
      const id = wrong.member?.id;
      const row = leader.running.members().find((member) => member.id === id);
      // If the member is no longer listed, an earlier attempt removed it after all.
      if (row !== undefined) {
        await cluster.ask<unknown>(leader, (member, waiter) =>
          member.cluster.remove(row.id, waiter),
        );
      }
      if (cluster.nodes.includes(wrong)) cluster.forget(wrong);
    }
    const at = cluster.leader() ?? leader;
    const action = AlarmAction.DEACTIVATE;
    await cluster.propose(at, { kind: "alarm", alarm: { action, memberId, alarm } });
    if (wrong === undefined) return;
    const name = `guest${Math.floor(cluster.nowMs)}`;
    this.expect(name);
    await cluster.ask<unknown>(at, (member, waiter) =>
      member.cluster.add([urlOf(name)], true, waiter),
    );
  }

  /** Starts a new process on each of these hosts that is down. */
  restart(nodes: readonly ClusterNode[]): void {
    for (const node of nodes) {
      // A host that crashes during startup is left to the next call.
      if (node.isRunning || node.wasRemoved || !this.#cluster.nodes.includes(node)) continue;
      const { starts } = node.counts;
      node.start().catch((error: unknown) => this.#failed(node, starts + 1, error));
    }
  }

  #failed(node: ClusterNode, start: number, error: unknown): void {
    const reason = error instanceof Error ? error.message : String(error);
    this.#cluster.note(`${node.host} did not start: ${reason}`);
    const isItsLatest = node.counts.starts === start;
    if (isItsLatest && !node.isRunning && this.undoFlips(node)) this.restart([node]);
  }

  /**
   * Undoes the bit flips on a host that cannot start, as an operator would from a copy of the disk.
   * Returns false if nothing was flipped.
   */
  undoFlips(node: ClusterNode): boolean {
    const flips = this.#flips.get(node) ?? [];
    if (flips.length === 0) return false;
    this.#flips.set(node, []);
    for (const flip of flips.reverse()) {
      const became = node.disk.unflip(flip) ? "put back" : "no longer there";
      const { path, offset, bit } = flip;
      this.#cluster.note(`${node.host} disk: bit ${bit} of byte ${offset} of ${path} ${became}`);
    }
    this.#allow(node);
    return true;
  }

  /** Called before the final healing: undoes the bit flips on all hosts that are down. */
  undoFlipsOfStopped(): void {
    for (const node of this.#cluster.nodes) if (!node.isRunning) this.undoFlips(node);
  }
}
