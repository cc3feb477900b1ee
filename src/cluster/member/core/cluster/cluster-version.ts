/**
 * The cluster version: the lowest minor version among the members, decided by the leader and
 * replicated through the log (PV-01, PV-02). Also handles downgrades by one minor version (MA-09).
 *
 * The decision is a pure function; `ClusterVersionMonitor` asks the members for their versions and
 * proposes what was decided.
 */
import type { ApplyResponse, DowngradeInfo } from "#apply";
import { type EtcdError, errors } from "#errors";
import { type Entropy, type Logger, type Timer, type Timers, waitAtMost } from "#io";
import type { PeerNetwork, PeerVersions } from "#peer-api";
import type { RaftOperation } from "#wire";
import type { ClusterMember, Waiter } from "../common/types.ts";

/** The initial cluster version if some member's version is unknown. */
const VERSION_MIN = "3.0.0";
/** Interval between polls of the members' versions. */
const MONITOR_PERIOD_MS = 4_000;
const ANSWER_TIMEOUT_MS = 3_000;
/** A shorter poll timeout until the first cluster version is decided, as writes wait for it. */
const FIRST_ANSWER_TIMEOUT_MS = 1_000;
/**
 * If a member has not responded, the leader waits this long, once, before it chooses the first
 * cluster version.
 */
const FIRST_DECISION_DELAY_MS = 1_000;
const VERSION = /^(\d{1,5})\.(\d{1,5})(?:\.\d{1,5})?(?:[-+].*)?$/;

interface Minor {
  readonly major: number;
  readonly minor: number;
}

function parseMinor(version: string): Minor | undefined {
  const match = VERSION.exec(version);
  return match === null ? undefined : { major: Number(match[1]), minor: Number(match[2]) };
}

/** Compares two versions. Negative if `a` is lower. */
function compare(a: Minor, b: Minor): number {
  return a.major - b.major || a.minor - b.minor;
}

function textOf({ major, minor }: Minor): string {
  return `${major}.${minor}.0`;
}

export interface VersionFacts {
  /** The applied cluster version; undefined if not decided yet. */
  readonly clusterVersion: string | undefined;
  readonly downgrade: DowngradeInfo;
  /** Server version of every member, including this one; undefined if it did not respond. */
  readonly versions: readonly (string | undefined)[];
}

/**
 * Returns the cluster version to propose, or undefined to keep the current one. Normally the
 * version only rises (PV-01), and only when every member's version is known (PV-02). A downgrade is
 * the exception: it lowers the version by one minor version.
 */
export function decideClusterVersion(facts: VersionFacts): string | undefined {
  const lowest = lowestOf(facts.versions);
  if (facts.clusterVersion === undefined)
    return lowest === undefined ? VERSION_MIN : textOf(lowest);
  const current = parseMinor(facts.clusterVersion);
  if (current === undefined) return undefined;
  const { enabled, targetVersion } = facts.downgrade;
  if (enabled) {
    const target = parseMinor(targetVersion);
    const isNext = target !== undefined && targetVersion === minorBefore(facts.clusterVersion);
    return isNext ? targetVersion : undefined;
  }
  if (lowest === undefined || compare(lowest, current) <= 0) return undefined;
  return textOf(lowest);
}

function lowestOf(versions: readonly (string | undefined)[]): Minor | undefined {
  let lowest: Minor | undefined;
  for (const version of versions) {
    const minor = version === undefined ? undefined : parseMinor(version);
    if (minor === undefined) return undefined;
    if (lowest === undefined || compare(minor, lowest) < 0) lowest = minor;
  }
  return lowest;
}

/**
 * Returns the previous minor version, such as "3.6.0" for "3.7.0". Undefined if the version is
 * invalid or its minor number is 0.
 */
function minorBefore(version: string): string | undefined {
  const parsed = parseMinor(version);
  if (parsed === undefined || parsed.minor === 0) return undefined;
  return textOf({ major: parsed.major, minor: parsed.minor - 1 });
}

/** Whether a downgrade is enabled and all members run its target version. */
export function isDowngradeDone({ downgrade, versions }: VersionFacts): boolean {
  if (!downgrade.enabled) return false;
  const target = parseMinor(downgrade.targetVersion);
  return versions.every((version) => {
    const minor = version === undefined ? undefined : parseMinor(version);
    return target !== undefined && minor !== undefined && compare(minor, target) === 0;
  });
}

/** Normalizes "3.6" or "3.6.11" to "3.6.0". Returns an EtcdError for a malformed version. */
export function parseDowngradeTarget(version: string): string | EtcdError {
  const strict = /^\d{1,5}\.\d{1,5}(?:\.\d{1,5})?(?:[-+][0-9A-Za-z.+-]*)?$/.test(version);
  const minor = strict ? parseMinor(version) : undefined;
  return minor === undefined ? errors.WrongDowngradeVersionFormat : textOf(minor);
}

/** Why the cluster may not downgrade to the parsed `target` (MA-09); undefined if it may. */
export function checkDowngrade(
  target: string,
  clusterVersion: string | undefined,
  downgrade: DowngradeInfo,
): EtcdError | undefined {
  if (clusterVersion === undefined) return errors.ClusterVersionUnavailable;
  if (target !== minorBefore(clusterVersion)) return errors.InvalidDowngradeTargetVersion;
  return downgrade.enabled ? errors.DowngradeInProcess : undefined;
}

export interface ClusterVersionMonitorOptions {
  readonly selfId: bigint;
  /** This member's version, such as "3.7.1". */
  readonly serverVersion: string;
  readonly members: () => readonly ClusterMember[];
  readonly clusterVersion: () => string | undefined;
  readonly downgrade: () => DowngradeInfo;
  /** The cluster's incarnation; undefined if not decided yet. */
  readonly incarnation: () => string | undefined;
  readonly entropy: Entropy;
  readonly isLeader: () => boolean;
  readonly network: Pick<PeerNetwork, "versions">;
  readonly propose: (operation: RaftOperation, waiter: Waiter<ApplyResponse>) => void;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** On the leader, polls the members' versions every few seconds and on each `wake`. */
export class ClusterVersionMonitor {
  readonly #options: ClusterVersionMonitorOptions;
  readonly #timer: Timer;
  #retry: Timer | undefined = undefined;
  #isPolling = false;
  #wasWoken = false;
  /**
   * Whether the leader has already waited once for late members before choosing the first cluster
   * version.
   */
  #hasWaited = false;
  #isClosed = false;

  constructor(options: ClusterVersionMonitorOptions) {
    this.#options = options;
    this.#timer = options.timers.every(MONITOR_PERIOD_MS, () => this.wake());
  }

  /** Polls now. Called on becoming leader, and when the membership or downgrade state changes. */
  wake(): void {
    if (this.#isClosed || !this.#options.isLeader() || this.#isSettled) return;
    if (this.#isPolling) {
      this.#wasWoken = true;
      return;
    }
    this.#isPolling = true;
    void this.#poll();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer.cancel();
    this.#retry?.cancel();
  }

  /**
   * Whether polling is unnecessary, because the cluster version has already reached this member's
   * version and cannot rise above it.
   */
  get #isSettled(): boolean {
    const { clusterVersion, downgrade, incarnation, serverVersion } = this.#options;
    if (incarnation() === undefined || downgrade().enabled) return false;
    const own = { clusterVersion: clusterVersion(), downgrade: downgrade() };
    return decideClusterVersion({ ...own, versions: [serverVersion] }) === undefined;
  }

  async #poll(): Promise<void> {
    const peers = await this.#askAll();
    const versions = peers.map((peer) => peer?.server);
    if (this.#isClosed || !this.#options.isLeader()) return this.#pollDone();
    const { clusterVersion, downgrade } = this.#options;
    const facts = { clusterVersion: clusterVersion(), downgrade: downgrade(), versions };
    if (isDowngradeDone(facts)) {
      this.#options.logger.info("the cluster has been downgraded", {
        "target-version": facts.downgrade.targetVersion,
      });
      return this.#propose({ kind: "downgradeInfoSet", enabled: false, version: "" });
    }
    const addition = this.#newIncarnation(peers, facts.clusterVersion === undefined);
    const repeated = addition.incarnation === undefined ? undefined : facts.clusterVersion;
    const version = decideClusterVersion(facts) ?? repeated;
    if (version === undefined || this.#delaysFirstDecision(facts)) return this.#pollDone();
    this.#options.logger.info("setting the cluster version", {
      from: facts.clusterVersion ?? "not decided",
      to: version,
    });
    this.#propose({ kind: "clusterVersionSet", version, ...addition });
  }

  /**
   * Generates an incarnation ID if the cluster has none, unless a member runs or may run etcd. An
   * etcd member would not store the ID, and would propose a second ID after its conversion to
   * Holdfast.
   */
  #newIncarnation(
    peers: readonly (PeerVersions | undefined)[],
    isFirstDecision: boolean,
  ): { incarnation?: string } {
    const { incarnation, entropy } = this.#options;
    const mayHaveEtcd = peers.some((peer) => (peer === undefined ? !isFirstDecision : peer.isEtcd));
    if (incarnation() !== undefined || mayHaveEtcd) return {};
    return { incarnation: entropy.bytes(8).toString("hex") };
  }

  /**
   * Whether to postpone choosing the first cluster version because a member has not responded. A
   * new cluster's members start at about the same time, so the leader waits once for late ones.
   */
  #delaysFirstDecision(facts: VersionFacts): boolean {
    const isFirst = facts.clusterVersion === undefined && facts.versions.includes(undefined);
    if (!isFirst || this.#hasWaited) return false;
    this.#hasWaited = true;
    this.#retry = this.#options.timers.after(FIRST_DECISION_DELAY_MS, () => this.wake());
    return true;
  }

  /** Asks all members for their versions, with a timeout so that no peer blocks the next poll. */
  #askAll(): Promise<(PeerVersions | undefined)[]> {
    const { members, selfId, serverVersion, clusterVersion, network, timers } = this.#options;
    const timeoutMs = clusterVersion() === undefined ? FIRST_ANSWER_TIMEOUT_MS : ANSWER_TIMEOUT_MS;
    const answers = members().map(({ id }): Promise<PeerVersions | undefined> => {
      if (id === selfId) return Promise.resolve({ server: serverVersion, cluster: "" });
      return waitAtMost(timers, timeoutMs, network.versions(id)).catch(() => undefined);
    });
    return Promise.all(answers);
  }

  /** Proposes `operation`. A failure needs no handling, because the next poll decides again. */
  #propose(operation: RaftOperation): void {
    const settled = () => this.#pollDone();
    this.#options.propose(operation, { done: settled, refused: settled });
  }

  #pollDone(): void {
    this.#isPolling = false;
    if (!this.#wasWoken) return;
    this.#wasWoken = false;
    this.wake();
  }
}
