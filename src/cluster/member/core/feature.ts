/**
 * How features plug into the core, which imports none of them. The core tells every `Feature` what
 * happens, and puts its few questions to the `Ports`.
 */
import type { StoredFeature } from "#feature";
import type { LeaseAnswer } from "#peer-api";
import type { MetricSource } from "#prometheus";
import type { Finding } from "#runbook";
import type { Message, RaftRequest } from "#wire";
import type { MemberFault, Waiter } from "./common/types.ts";
import type { MemoryLimit } from "./replication/proposer.ts";
import type { LocalStore } from "./store/local-store.ts";

/** The first group is required, so that no feature forgets one. `undefined` says "not needed". */
export interface Feature<Service = unknown> {
  /** What the API layer may call, as `member.NAME`. */
  readonly service: Service;
  /** Its kinds of entry, and what a restore, an export and a downgrade do with its state. */
  readonly stored: StoredFeature | undefined;
  /** Called several times a second. */
  readonly tick: ((nowMs: number) => void) | undefined;
  /** A snapshot replaced `core.state.current`. No entry has been applied to the new one yet. */
  readonly storeReplaced: ((previous: LocalStore) => void) | undefined;
  /**
   * The member begins to close, and refuses new proposals. `stopped` resolves once Raft has
   * stopped. The network and the files stay open until the result settles.
   */
  readonly close: ((stopped: Promise<void>) => Promise<void> | void) | undefined;
  readonly findings: Findings | undefined;
  /** Called once for each scrape. */
  readonly metrics: (() => MetricSource[]) | undefined;

  /** Raft is about to be ticked. */
  readonly heartbeat?: () => void;
  /** The leader or this member's role changed. */
  readonly leaderChanged?: () => void;
  /** A follower responded to this leader. */
  readonly followerAnswered?: (message: Message) => void;
  /** An entry of a kind that `stored` declares was applied without an error. */
  readonly applied?: (request: RaftRequest) => void;
}

/** Health findings, and who may read them. Those for anyone are faults, and show on /readyz. */
export type Findings =
  | { readonly shownTo: "anyone"; readonly list: () => readonly MemberFault[] }
  | { readonly shownTo: "user" | "root"; readonly list: () => readonly Finding[] };

export interface Ports {
  readonly leases: LeasePort;
  readonly leaderChoice: LeaderChoice;
  /** Passes a fatal error on to the owner, unless the member's files are gone: then it halts. */
  readonly files: { failed(error: Error): void };
  /** Undefined without a memory limit. */
  readonly memory: (MemoryLimit & { tick(): void }) | undefined;
}

/** Serves the lease requests that followers forward. False: this is not the primary lessor. */
export interface LeasePort {
  renewHere(leaseId: bigint, waiter: Waiter<number>): boolean;
  timesHere(leaseId: bigint, withKeys: boolean, waiter: Waiter<LeaseAnswer>): boolean;
  /** Takes a RENEW or a RENEW_RESP. */
  receive(message: Message): void;
}

export interface LeaderChoice {
  /** The members that this one has no connection to, if the leader needs to know. */
  readonly disconnected: readonly bigint[] | undefined;
  /** On a leader that must resign: the voter that should follow it, if one is preferred. */
  successor(): bigint | undefined;
}
