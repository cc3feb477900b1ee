/**
 * Shared types of the raft module: roles, options, step results and evidence.
 *
 * Messages, entries, hard state and configuration are the types of wire/. Read ready.ts next for
 * what a node hands out, and raw-node.ts for how it is driven.
 */
import type { Prng } from "#base";
import { type Message, MessageType } from "#wire";
import type { Storage } from "./storage.ts";

/** The ID that means no member, as when there is no leader or no vote. */
export const NONE = 0n;

/** The pseudo member ID to which StorageAppend is sent, to persist state, entries and snapshots. */
export const APPEND_THREAD = 0xffff_ffff_ffff_ffffn;
/** The pseudo member ID to which StorageApply is sent, to apply committed entries. */
export const APPLY_THREAD = 0xffff_ffff_ffff_fffen;

/**
 * A node's role in Raft. A `preCandidate` checks that it could win an election before it disrupts
 * the cluster with a new term (thesis 9.6).
 */
export type RaftRole = "follower" | "preCandidate" | "candidate" | "leader";

/**
 * How a leader proves that it still leads before it answers a read (thesis 6.4).
 *
 * `safe` asks a quorum in each round. `leaseBased` trusts the election timeout instead, and with it
 * that clocks run at about the same speed; it needs `checkQuorum`.
 */
export type ReadOnlyOption = "safe" | "leaseBased";

/**
 * The result of passing a message or request to Raft: `ok`, or the reason why it was rejected:
 * `proposalDropped`: no leader, a leadership transfer, or the uncommitted log is full; try later.
 * `peerNotFound`: a response from someone who is not in the configuration.
 * `localMessage`: a peer sent an internal message type, or used this node's ID as the sender.
 * `malformed`: contents that no correct member sends.
 */
export type StepResult = "ok" | "proposalDropped" | "peerNotFound" | "localMessage" | "malformed";

/**
 * A violation of Raft's invariants, which implies a faulty member or lost data on disk. The node
 * ignores the offending value; the driver decides what to do.
 */
export type Evidence =
  /**
   * This node has lost entries that it acknowledged: its log ends at `lastIndex`, before the commit
   * index `commit`. `from` is the leader that sent that commit index, or this node if it came from
   * the saved hard state.
   */
  | {
      readonly kind: "commitBeyondLog";
      readonly from: bigint;
      readonly commit: number;
      readonly lastIndex: number;
    }
  /**
   * The leader `from` sent an entry of `term` for an index at which this node has already committed
   * an entry of `ownTerm`.
   */
  | {
      readonly kind: "conflictBelowCommit";
      readonly from: bigint;
      readonly index: number;
      readonly term: number;
      readonly ownTerm: number;
    }
  /** `from` acknowledged `index`, which this leader never wrote. */
  | {
      readonly kind: "ackBeyondLog";
      readonly from: bigint;
      readonly index: number;
      readonly lastIndex: number;
    }
  /** `from` acts as leader of the term that this node leads. */
  | { readonly kind: "secondLeader"; readonly from: bigint; readonly term: number };

/** A confirmed read, safe to serve once `index` is applied. `context` identifies the request. */
export interface ReadState {
  readonly index: number;
  readonly context: Buffer;
}

/**
 * A request to write to disk (APPEND_THREAD) or to apply entries (APPLY_THREAD). The messages in
 * `responses` must be sent only after that work is done.
 */
export interface StorageMessage extends Message {
  responses: readonly Message[];
}

export function isStorageMessage(message: Message): message is StorageMessage {
  return message.type === MessageType.STORAGE_APPEND || message.type === MessageType.STORAGE_APPLY;
}

export interface RaftOptions {
  /** This member's ID. Must not be NONE, APPEND_THREAD or APPLY_THREAD. */
  readonly id: bigint;
  readonly storage: Storage;
  /** The source of random election timeouts. */
  readonly prng: Prng;
  /**
   * Ticks without hearing from a leader before an election. The timeout is redrawn from
   * [electionTimeoutTicks, 2 * electionTimeoutTicks) for each term (RA-01).
   */
  readonly electionTimeoutTicks: number;
  /** Ticks between a leader's heartbeats. Invariant: below `electionTimeoutTicks`. */
  readonly heartbeatTimeoutTicks: number;
  /** The last log index that the state machine has applied. 0 means the snapshot's index. */
  readonly appliedIndex?: number;
  /** Maximum entry bytes in one append message, which always includes at least one entry. */
  readonly appendBytesMax: number;
  /** Limit on entry bytes handed out but not yet reported as applied. 0 = `appendBytesMax`. */
  readonly applyingBytesMax?: number;
  /**
   * Limit on the total payload of a leader's uncommitted entries. Proposals that would exceed it
   * are dropped. 0 means no limit.
   */
  readonly uncommittedBytesMax?: number;
  /** Maximum append messages in flight to one follower. */
  readonly inflightMessagesMax: number;
  /** Maximum payload bytes in flight to one follower. 0 = no limit. */
  readonly inflightBytesMax?: number;
  /** Maximum reads awaiting confirmation. Further reads are dropped, and the caller retries. */
  readonly pendingReadsMax?: number;
  /**
   * If true, a leader steps down when it loses contact with a quorum, and members ignore vote
   * requests while their leader is active.
   */
  readonly checkQuorum?: boolean;
  readonly preVote?: boolean;
  readonly readOnly?: ReadOnlyOption;
  /** Random per process start. Distinguishes this run's reads from those of other runs. */
  readonly readEpoch: bigint;
  /**
   * If true, the driver reports finished disk writes and applied entries with messages, instead of
   * calling `advance()`.
   */
  readonly asyncStorageWrites?: boolean;
  /**
   * Do not send a message just for a new commit index, unless `shareCommit` is called. The index
   * goes out with the next entries or heartbeat instead, which halves the messages under load.
   * Also, a follower does not respond to an append that only raises its commit index.
   */
  readonly gatherCommits?: boolean;
  /**
   * Vote requests and responses carry the commit index, so that a configuration change which one
   * member knows to be committed reaches the others without a leader. etcd ignores the commit index
   * in vote messages.
   */
  readonly commitInVotes?: boolean;
  /** Followers drop proposals instead of passing them to the leader. */
  readonly disableProposalForwarding?: boolean;
  /** Accepts proposed configuration changes that are invalid in the current configuration. */
  readonly disableConfChangeValidation?: boolean;
  /** A leader that removes itself, or becomes a learner, steps down at once. */
  readonly stepDownOnRemoval?: boolean;
}

/** The Raft settings that etcd uses (RA-01, RA-02). One tick is one heartbeat interval. */
export const ETCD_RAFT_OPTIONS = {
  electionTimeoutTicks: 10,
  heartbeatTimeoutTicks: 1,
  appendBytesMax: 1024 * 1024,
  inflightMessagesMax: 512,
  checkQuorum: true,
  preVote: true,
  readOnly: "safe",
} as const;

export const PENDING_READS_MAX = 4096;
/** Most invariant violations (Evidence) kept between two Readys. Further ones are dropped. */
export const EVIDENCE_MAX = 16;
