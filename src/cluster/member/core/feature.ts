/**
 * The interfaces between the core and its features, which the core does not import. The core sends
 * events to every `Feature`, and calls the `Ports` when it needs a result from a feature.
 */
import type { StoredFeature } from "#feature";
import type { LeaseAnswer } from "#peer-api";
import type { MetricSource } from "#prometheus";
import type { Finding } from "#runbook";
import type { Message, RaftRequest } from "#wire";
import type { MemberFault, Waiter } from "./common/types.ts";
import type { MemoryLimit } from "./replication/proposer.ts";
import type { LocalStore } from "./store/local-store.ts";

/**
 * A feature's hooks. The fields from `service` to `metrics` are required so that none is forgotten.
 * A feature sets those that it does not need to `undefined`.
 */
export interface Feature<Service = unknown> {
  /** What the API layer may call, as `member.NAME`. */
  readonly service: Service;
  /** The feature's kinds of log entry, and how restore, export and downgrade treat its state. */
  readonly stored: StoredFeature | undefined;
  /** Called several times a second. */
  readonly tick: ((nowMs: number) => void) | undefined;
  /**
   * Called after a snapshot has replaced `core.state.current`, before any entry is applied to the
   * new store.
   */
  readonly storeReplaced: ((previous: LocalStore) => void) | undefined;
  /**
   * Called when the member begins to close. `stopped` resolves once Raft has stopped. The network
   * and the files stay open until the returned promise settles.
   */
  readonly close: ((stopped: Promise<void>) => Promise<void> | void) | undefined;
  readonly findings: Findings | undefined;
  /** Called once for each scrape. */
  readonly metrics: (() => MetricSource[]) | undefined;

  /** Called at each heartbeat, just before Raft is ticked. */
  readonly heartbeat?: () => void;
  /** Called when the leader or this member's role has changed. */
  readonly leaderChanged?: () => void;
  /** Called on the leader when a follower responds. */
  readonly followerAnswered?: (message: Message) => void;
  /** Called after an entry of a kind declared in `stored` is applied without an error. */
  readonly applied?: (request: RaftRequest) => void;
}

/** Health findings, and who may read them. Public findings are faults, and appear on /readyz. */
export type Findings =
  | { readonly shownTo: "anyone"; readonly list: () => readonly MemberFault[] }
  | { readonly shownTo: "user" | "root"; readonly list: (isRoot: boolean) => readonly Finding[] };

export interface Ports {
  readonly leases: LeasePort;
  readonly leaderChoice: LeaderChoice;
  /** Reports a fatal error to the member's owner, or halts the member if its files are gone. */
  readonly files: { failed(error: Error): void };
  /** Enforces the memory limit. Undefined if there is no limit. */
  readonly memory: (MemoryLimit & { tick(): void }) | undefined;
}

/**
 * Serves lease requests that other members have forwarded. `renewHere` and `timesHere` return false
 * unless this member is the primary lessor, which is the leader that expires leases.
 */
export interface LeasePort {
  renewHere(leaseId: bigint, waiter: Waiter<number>): boolean;
  timesHere(leaseId: bigint, withKeys: boolean, waiter: Waiter<LeaseAnswer>): boolean;
  /** Handles a lease renewal message from a peer (RENEW or RENEW_RESP). */
  receive(message: Message): void;
}

export interface LeaderChoice {
  /**
   * The members that this member cannot reach, for reporting to the leader. Undefined unless leader
   * priorities differ.
   */
  readonly disconnected: readonly bigint[] | undefined;
  /** The preferred successor, if any, when this member must give up leadership. */
  successor(): bigint | undefined;
}
