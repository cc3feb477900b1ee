/**
 * Interfaces between a member and its peers. The member calls `PeerNetwork` (implemented over
 * rafthttp in peer/, and by the simulator), and the network calls the member's `PeerHandler`.
 */
import type { Counter, Histogram } from "#base";
import { Code, EtcdError } from "#errors";
import type { Connection } from "#io";
import type { Message } from "#wire";

/**
 * A snapshot's transfer format: a bbolt file, which every member accepts, or the raw store file
 * with its key index, which only Holdfast members accept.
 */
export type SnapshotFormat = "bbolt" | "store";

/** A consistent snapshot of the whole store, generated as it is read. */
export interface SnapshotSource {
  /** Most of the snapshot is not in the sender's page cache, so the receiver need not cache it. */
  readonly isCold?: boolean;
  /** Defaults to "bbolt". */
  readonly format?: SnapshotFormat;
  /** If true, only a member with --value-compression may receive the snapshot. */
  readonly hasCompressedValues?: boolean;
  readonly sizeBytes: number;
  /**
   * Yields the snapshot's bytes from `offset` on. In "bbolt" format, every read yields the same
   * bytes, and the consumer owns the chunks. In "store" format, reads may differ in unused pages,
   * and a chunk is valid only until the next chunk is requested.
   */
  read(offset: number): AsyncIterable<Buffer>;
  /** The owner calls this once, when the transfer has finished or been abandoned. */
  close(): void;
}

export interface LeaseAnswer {
  /** The lease's remaining TTL; -1 if the lease is unknown. */
  readonly ttlSeconds: number;
  readonly grantedTtlSeconds: number;
  /** The keys attached to the lease, as sorted latin1 strings. */
  readonly keys: readonly string[];
}

/** One member in the response to `/members`. */
export interface PeerMember {
  readonly id: bigint;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
  /**
   * Whether the member must not be promoted, because it replaces a learner that lost its data.
   * Default: false.
   */
  readonly staysLearner?: boolean;
  /** Whether the learner is a replica. Default: false. */
  readonly isReplica?: boolean;
}

/** The version, features and settings that a member announces to its peers. */
export interface PeerRelease {
  /** The Holdfast version, such as "0.8.0"; empty for etcd. */
  readonly version: string;
  /**
   * The features that the peer supports; empty for etcd. A newer peer may list features that this
   * release does not know.
   */
  readonly features: readonly string[];
  /** The member's --zone. Missing if it has none. */
  readonly zone?: string;
  /** The member was started with --replica. */
  readonly isReplica?: true;
}

/** Describes a release for use in messages: "etcd", or "Holdfast" and its version. */
export function releaseText({ version }: PeerRelease): string {
  return version === "" ? "etcd" : `Holdfast ${version}`;
}

/**
 * Whether a cluster started empty or from a snapshot. Two clusters that are started with the same
 * flags have the same IDs and log positions, so only the origin tells them apart until each commits
 * its random incarnation ID.
 */
export type ClusterOrigin = "empty" | "restored";

export function parseOrigin(text: unknown): ClusterOrigin | undefined {
  return text === "empty" || text === "restored" ? text : undefined;
}

/**
 * A member's description of itself and its cluster. It is served at the peer URL to any caller,
 * including callers from other clusters.
 */
export interface PeerReport {
  readonly clusterId: bigint;
  /** The member's ID; 0n for etcd, which does not report it. */
  readonly id: bigint;
  readonly members: readonly PeerMember[];
  readonly isHoldfast: boolean;
  /** The leader's ID; 0n if unknown. etcd only reveals whether it is the leader. */
  readonly leader: bigint;
  readonly isLeader: boolean;
  /**
   * The random ID of the cluster's bootstrap. Undefined for etcd, and for a member that has no
   * data.
   */
  readonly incarnation: string | undefined;
  /** The store's key count and revision. Undefined for etcd. */
  readonly data: { readonly keys: number; readonly revision: number } | undefined;
  /** Former ids of members whose automatic replacement has not finished. */
  readonly replacing: readonly bigint[];
  /**
   * Whether the cluster started empty or from a snapshot. etcd reports neither this field nor the
   * fields below.
   */
  readonly origin?: ClusterOrigin | undefined;
  /** Whether the member has ever stored a key, lease, user or role. */
  readonly holdsData?: boolean | undefined;
  /** IDs of the --initial-cluster-token values that the cluster's members were started with. */
  readonly tokenIds?: readonly string[] | undefined;
  /** The etcd minor version of the data that the member imported from etcd, if any. */
  readonly keptMinorVersion?: number | undefined;
  /** The incarnation that the cluster was recovered or restored from. */
  readonly parent?: string | undefined;
  /**
   * The most recent part of the member's lineage (the summary of its writes; see #lineage), as
   * JSON.
   */
  readonly lineage?: string | undefined;
}

/**
 * Asks the members at the given peer URLs, in parallel, to describe themselves. Never rejects: a
 * URL that does not respond is left out of the result.
 */
export type PeerQuery = (urls: readonly string[]) => Promise<PeerReport[]>;

/** The sender of a peer request, as its headers describe it. */
export interface PeerCaller {
  readonly id: bigint;
  readonly peerUrls: readonly string[];
  readonly incarnation: string | undefined;
  readonly origin?: ClusterOrigin | undefined;
  /** A summary of the caller's most recent writes, as JSON. Used to detect a forked cluster. */
  readonly lineage?: string | undefined;
}

export interface PeerVersions {
  /** The server version, such as "3.7.1". */
  readonly server: string;
  /** The cluster version, such as "3.7.0", or "not_decided". */
  readonly cluster: string;
  /** Set if the member is etcd rather than Holdfast. */
  readonly isEtcd?: true;
}

export interface PeerHash {
  readonly hash: number;
  readonly revision: number;
  readonly compactRevision: number;
  readonly hashRevision: number;
}

/** A member that lost acknowledged Raft state and asks to rejoin under a new ID. */
export interface LostMember {
  readonly id: bigint;
  readonly peerUrls: readonly string[];
  /** Whether the member was a learner according to its own data, which may be stale. */
  readonly isLearner: boolean;
  /**
   * If true, the replacement fails with `MemberNotLearner` if the member has been promoted to a
   * voter.
   */
  readonly staysLearner?: boolean;
}

/**
 * The error for a request to replace a member that is still running and taking part in Raft. Peers
 * recognize this error by its text.
 */
export const RUNS_ELSEWHERE = new EtcdError(
  "MemberRunsElsewhere",
  Code.FAILED_PRECONDITION,
  "runs elsewhere and is healthy",
);

/**
 * A member's interface for reaching its peers. No method blocks or throws because of a peer's
 * failure. Requests reject with an EtcdError if the peer returned a known error, and with a plain
 * Error if it could not be reached.
 */
export interface PeerNetwork {
  /** Sets the handler for incoming messages and requests. Call it once, before any other method. */
  listen(handler: PeerHandler): void;
  /** Keeps connections to a member from now on. */
  add(id: bigint, urls: readonly string[]): void;
  update(id: bigint, urls: readonly string[]): void;
  /** Forgets a member: closes its streams and answers its later requests with 410 Gone. */
  remove(id: bigint): void;
  /**
   * Sends to `message.to`, in order per peer and kind. If the peer's queue is full or there is no
   * connection, the message is dropped and the handler's `unreachable` is called. The message is
   * encoded before this returns.
   */
  send(message: Message): void;
  /** Writes queued messages now instead of at the end of this event-loop iteration. */
  flush(): void;
  /** Sends MsgSnap and takes ownership of `source`. The result is reported to `snapshotSent`. */
  sendSnapshot(message: Message, source: SnapshotSource): void;
  /** Whether the member accepts snapshots in "store" format. If absent, no member does. */
  takesStores?(id: bigint, isCompressed?: boolean): boolean;
  /** Whether the link to the member keeps losing packets. */
  isLossy?(id: bigint): boolean;
  /** Whether the member is known to be Holdfast rather than etcd. */
  isHoldfast(id: bigint): boolean;
  /**
   * The version and features that member `id` announced on its last Raft stream; undefined until it
   * has connected. `id` may be the local member. To decide whether to use a feature, check
   * `Member.features` instead.
   */
  releaseOf(id: bigint): PeerRelease | undefined;
  /** Monotonic time since which the member has been connected; undefined if it is not. */
  connectedSinceMs(id: bigint): number | undefined;
  /** Whether member `id` has a working connection to this member's peer port. */
  isDialledBy?(id: bigint): boolean;
  /**
   * The shortest recent round-trip time to the member (`PeerMetrics.baseRoundTripMs`). If this
   * method is absent, all members are treated as nearby.
   */
  roundTripMs?(id: bigint): number | undefined;
  /** Whether the member is connected and runs Holdfast, or the first dial to it is under way. */
  mayRespond?(id: bigint): boolean;
  versions(id: bigint): Promise<PeerVersions>;
  keepAlive(id: bigint, leaseId: bigint): Promise<number>;
  leaseTimes(id: bigint, leaseId: bigint, withKeys: boolean): Promise<LeaseAnswer>;
  promote(id: bigint, learnerId: bigint, token?: string): Promise<readonly PeerMember[]>;
  hashKv(id: bigint, revision: number): Promise<PeerHash>;
  /**
   * Fetches the summary of the writes of member `id` (see `PeerHandler.timeline`). Resolves to
   * undefined if the member runs etcd.
   */
  timeline?(id: bigint): Promise<string | undefined>;
  /** Asks member `id` to replace `lost`. Absent if the network does not support that. */
  replace?(id: bigint, lost: LostMember): Promise<readonly PeerMember[]>;
  /** Asks the leader `id` which members must be removed before `member` to keep a quorum. */
  removalBlockers(id: bigint, member: PeerMember): Promise<readonly PeerMember[]>;
  /** Asks member `id` to finish its writes, because it is about to be removed. */
  prepareRemoval(id: bigint): Promise<void>;
  /**
   * Opens a connection for forwarding client calls to member `id`, and passes it to `accept`.
   * Resolves to false if that member runs etcd.
   */
  connectForCalls(id: bigint, accept: (connection: Connection) => void): Promise<boolean>;
  /** Waits briefly for queued messages to be sent, then closes all connections. */
  close(): Promise<void>;
}

/** The outcome of delivering an incoming message. */
export type Receipt = "taken" | "notForMe" | "senderRemoved";

export interface SnapshotArrival {
  /** Most of the snapshot is not in the sender's page cache, so the receiver need not cache it. */
  readonly isCold?: boolean;
  readonly message: Message;
  /** Defaults to "bbolt". */
  readonly format?: SnapshotFormat;
  /** The size of the whole file. 0 or missing if the sender does not say. */
  readonly sizeBytes?: number;
  /** The file offset at which `chunks` starts: the result of `snapshotOffset`, or 0. */
  readonly offset: number;
  /** The snapshot file's contents. A chunk is valid only until the next chunk is requested. */
  readonly chunks: AsyncIterable<Buffer>;
  /**
   * Returns the sender's checksum of the whole snapshot file, once the last chunk has been read.
   * Returns undefined if the sender is etcd, which sends no checksum.
   */
  checksum(): Buffer | undefined;
}

/** The member's handlers for peer messages and requests. */
export interface PeerHandler {
  readonly id: bigint;
  readonly clusterId: bigint;
  readonly incarnation: string | undefined;
  readonly origin?: ClusterOrigin | undefined;
  /** A summary of this member's most recent writes, as JSON. Used to detect a forked cluster. */
  readonly lineage?: string | undefined;
  /**
   * Returns JSON that summarizes all of this member's writes and says whether it has a leader.
   * Peers use it to detect a forked cluster (integrity/fork-filter.ts).
   */
  timeline?(): string;
  /**
   * Whether to serve the caller. False if its data belongs to another incarnation of the cluster,
   * or to another timeline of a fork.
   */
  admits(caller: PeerCaller): boolean;
  report(): PeerReport;
  /** Delivers a Raft message. The handler takes ownership of the message and its buffers. */
  receive(message: Message): Receipt;
  /** Whether nobody awaits this proposed entry any more, so that it should not be sent. */
  isAbandoned?(data: Buffer): boolean;
  /**
   * Receives a snapshot from a peer. Resolves once the snapshot is stored and passed to Raft, and
   * rejects if it is refused.
   */
  receiveSnapshot(arrival: SnapshotArrival): Promise<void>;
  /** Bytes already received of an interrupted snapshot, from which the sender may resume. */
  snapshotOffset(
    from: bigint,
    index: number,
    term: number,
    format?: SnapshotFormat,
  ): Promise<number>;
  isRemoved(id: bigint): boolean;
  members(): readonly PeerMember[];
  versions(): PeerVersions;
  /** Renews a lease (LE-04, PE-09). Rejects with an EtcdError: `NotPrimaryLessor` on a follower. */
  renewForPeer(leaseId: bigint): Promise<number>;
  leaseTimesForPeer(leaseId: bigint, withKeys: boolean): Promise<LeaseAnswer>;
  promoteForPeer(learnerId: bigint): Promise<readonly PeerMember[]>;
  hashKvForPeer(revision: number): Promise<PeerHash>;
  /**
   * Replaces `lost` and returns all members. A follower rejects with `NotLeader`, unless the
   * request comes from `lost` itself. That member may not know the leader, so the follower forwards
   * its request.
   */
  replaceForPeer(lost: LostMember, from: bigint): Promise<readonly PeerMember[]>;
  /** The members to remove before `id` to keep a quorum. Rejects with `NotLeader` on a follower. */
  blockersForPeer(id: bigint): Promise<readonly PeerMember[]>;
  /** Called when this member is about to be removed. Resolves once it has no write in flight. */
  prepareRemoval(): Promise<void>;
  /**
   * Takes over a connection on which another member forwards client calls. The network has already
   * checked that `caller` is a member of this cluster.
   */
  acceptCalls(caller: PeerCaller, connection: Connection): void;
  /**
   * Called when this process turns out to be a clone: another process responds at this member's
   * peer URL. The peer network has already shut down.
   */
  duplicated(): void;
  /** Called when a message to member `id` could not be sent. */
  unreachable(id: bigint): void;
  snapshotSent(id: bigint, isFailure: boolean): void;
  /**
   * Called when the host of member `id` refuses connections, which means that its process has
   * exited.
   */
  processGone(id: bigint): void;
  /**
   * Called when a peer reports (HTTP 410) that this member was removed from the cluster (PE-20).
   */
  removedByPeers(): void;
}

/** Metrics of one peer since this process started, kept while the peer is a member. */
export interface PeerMetrics {
  readonly id: bigint;
  /** Whether at least one stream on which the peer sends to this member is up. */
  readonly isActive: boolean;
  /** Why the last dial to the peer failed. Undefined if none has since a stream last came up. */
  readonly dialError?: string | undefined;
  /** Open streams: up to two dialed by this member and two by the peer. */
  readonly streams: number;
  readonly sentBytes: Counter;
  readonly receivedBytes: Counter;
  readonly sentFailures: Counter;
  readonly receivedFailures: Counter;
  /** How many times `isActive` has changed from true to false. */
  readonly disconnects: Counter;
  readonly roundTripSeconds: Histogram;
  /**
   * The shortest round trip of the recent probes, which measures the link and not the load.
   * Undefined while the peer is not connected, and before the second probe.
   */
  readonly baseRoundTripMs: number | undefined;
  /** The peer's clock minus ours in seconds, at the last probe; undefined before the first. */
  readonly clockDifferenceSeconds: number | undefined;
  readonly snapshotsSent: Counter;
  readonly snapshotSendFailures: Counter;
  readonly snapshotSendSeconds: Histogram;
  readonly snapshotsBeingSent: number;
  readonly snapshotsReceived: Counter;
  readonly snapshotReceiveFailures: Counter;
  readonly snapshotReceiveSeconds: Histogram;
  readonly snapshotsBeingReceived: number;
}

/** Per-peer counters for the v2 API's statistics. */
export interface PeerTraffic extends Pick<PeerMetrics, "id" | "sentFailures"> {
  readonly appendsSent: number;
  readonly appendsReceived: number;
  /** Round-trip times of the periodic probes; all 0 before the first. */
  readonly roundTripMs: Readonly<
    Record<"current" | "average" | "standardDeviation" | "minimum" | "maximum", number>
  >;
}
