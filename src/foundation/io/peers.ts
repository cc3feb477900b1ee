/**
 * Interfaces between a member and its peers. The member calls `PeerNetwork` (implemented over
 * rafthttp in peer/, and by the simulator), and the network calls the member's `PeerHandler`.
 */
import type { Counter, Histogram } from "#base";
import { Code, EtcdError } from "#errors";
import type { Message } from "#wire";

/**
 * A snapshot's transfer format: a bbolt file, which every member accepts, or the raw store file
 * with its key index, which only Holdfast members accept.
 */
export type SnapshotFormat = "bbolt" | "store";

/** A consistent snapshot of the whole store, generated as it is read. */
export interface SnapshotSource {
  /** Most of it is not in the sender's page cache, so the receiver need not cache it either. */
  readonly isCold?: boolean;
  /** Missing = "bbolt". */
  readonly format?: SnapshotFormat;
  readonly sizeBytes: number;
  /**
   * Yields the bytes from `offset` on. "bbolt": every read is identical, and the consumer owns the
   * chunks. "store": reads may differ in unused pages, and a chunk is valid only until the next one
   * is requested.
   */
  read(offset: number): AsyncIterable<Buffer>;
  /** The owner calls this once, when the transfer has finished or been abandoned. */
  close(): void;
}

export interface LeaseAnswer {
  /** -1 = unknown lease. */
  readonly ttlSeconds: number;
  readonly grantedTtlSeconds: number;
  /** One-byte strings, sorted. */
  readonly keys: readonly string[];
}

/** One member in the response to `/members`. */
export interface PeerMember {
  readonly id: bigint;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
  /** It replaces a lost learner and must not be promoted. Defaults to false. */
  readonly staysLearner?: boolean;
}

/** Kinds of cluster state that some releases lack, and that every member must support. */
export const PEER_FEATURES = ["auth", "v2"] as const;
export type PeerFeature = (typeof PEER_FEATURES)[number];

/** What a member runs. */
export interface PeerRelease {
  /** Of Holdfast, such as "0.3.0"; empty for etcd. */
  readonly version: string;
  /** A later release may name some that are not in `PEER_FEATURES`. etcd has none. */
  readonly features: readonly string[];
}

/** Whether it is Holdfast 0.1 or 0.2. */
export function isOldRelease({ version }: PeerRelease): boolean {
  return /^0\.[12]\./.test(version);
}

/**
 * What a cluster's log starts from: nothing, or a snapshot with data. With the same flags both have
 * the same IDs and log positions, so until they have incarnations only this tells them apart.
 */
export type ClusterOrigin = "empty" | "restored";

export function parseOrigin(text: unknown): ClusterOrigin | undefined {
  return text === "empty" || text === "restored" ? text : undefined;
}

/** What a member tells anyone who asks at its peer URL, whatever cluster they are in. */
export interface PeerReport {
  readonly clusterId: bigint;
  /** 0n from etcd, which does not say. */
  readonly id: bigint;
  readonly members: readonly PeerMember[];
  readonly isHoldfast: boolean;
  /** 0n: it knows no leader. etcd and the first release only reveal if they lead themselves. */
  readonly leader: bigint;
  readonly isLeader: boolean;
  /** Undefined from etcd, from the first release, and from a member that has no data yet. */
  readonly incarnation: string | undefined;
  /** Undefined from etcd and from the first release. */
  readonly data: { readonly keys: number; readonly revision: number } | undefined;
  /** Former ids of members whose automatic replacement has not finished. */
  readonly replacing: readonly bigint[];
  /** This and the following are missing from etcd and from releases before 0.3. */
  readonly origin?: ClusterOrigin | undefined;
  /** It has stored a key, lease, user or role. */
  readonly holdsData?: boolean | undefined;
  /** Identify the --initial-cluster-token values that the cluster's members were started with. */
  readonly tokenIds?: readonly string[] | undefined;
  /** The etcd minor version that it inherited with its imported data. */
  readonly keptMinorVersion?: number | undefined;
}

/** Asks all URLs at once. Never rejects: a URL that does not respond has no report. */
export type PeerSurvey = (urls: readonly string[]) => Promise<PeerReport[]>;

/** The sender of a peer request, as its headers describe it. */
export interface PeerCaller {
  readonly id: bigint;
  readonly peerUrls: readonly string[];
  readonly incarnation: string | undefined;
  readonly origin?: ClusterOrigin | undefined;
}

export interface PeerVersions {
  /** "3.7.1" */
  readonly server: string;
  /** "3.7.0", or "not_decided". */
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
  /** According to the member's own data, which may be stale. */
  readonly isLearner: boolean;
  /** Asks for `MemberNotLearner` if it is a voter by now. Holdfast 0.2 and older never set it. */
  readonly staysLearner?: boolean;
}

/** The refusal to replace a member that is taking part in Raft. Peers recognize it by its text. */
export const RUNS_ELSEWHERE = new EtcdError(
  "MemberRunsElsewhere",
  Code.FAILED_PRECONDITION,
  "runs elsewhere and is healthy",
);

/**
 * No method blocks or throws because of a peer's failure. Requests reject with an EtcdError if the
 * peer returned a known error, and with a plain Error if it could not be reached.
 */
export interface PeerNetwork {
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
  takesStores?(id: bigint): boolean;
  /** Whether the member is known to be Holdfast rather than etcd. */
  isHoldfast(id: bigint): boolean;
  /**
   * As the member announced it on its last Raft stream; undefined until it has connected. Also
   * works for this member. To decide whether a feature may be used, ask `Member.features`.
   */
  releaseOf(id: bigint): PeerRelease | undefined;
  /** Monotonic time since which the member has been connected; undefined if it is not. */
  connectedSinceMs(id: bigint): number | undefined;
  versions(id: bigint): Promise<PeerVersions>;
  keepAlive(id: bigint, leaseId: bigint): Promise<number>;
  leaseTimes(id: bigint, leaseId: bigint, withKeys: boolean): Promise<LeaseAnswer>;
  promote(id: bigint, learnerId: bigint, token?: string): Promise<readonly PeerMember[]>;
  hashKv(id: bigint, revision: number): Promise<PeerHash>;
  /** Asks member `id` to replace `lost`. Absent if the network does not support that. */
  replace?(id: bigint, lost: LostMember): Promise<readonly PeerMember[]>;
  /** Asks the leader `id` which members must be removed before `member`. */
  removalBlockers(id: bigint, member: PeerMember): Promise<readonly PeerMember[]>;
  /** Waits briefly for queued messages to be sent, then closes all connections. */
  close(): Promise<void>;
}

/** The outcome of delivering an incoming message. */
export type Receipt = "taken" | "notForMe" | "senderRemoved";

export interface SnapshotArrival {
  /** As SnapshotSource.isCold. */
  readonly isCold?: boolean;
  readonly message: Message;
  /** Missing = "bbolt". */
  readonly format?: SnapshotFormat;
  /** The file offset at which `chunks` starts: the result of `snapshotOffset`, or 0. */
  readonly offset: number;
  /** A chunk is valid only until the next one is requested. */
  readonly chunks: AsyncIterable<Buffer>;
  /** base/TransferChecksum of the whole file, known after the last chunk; none from etcd. */
  checksum(): Buffer | undefined;
}

/** The member's handlers for peer messages and requests. */
export interface PeerHandler {
  readonly id: bigint;
  readonly clusterId: bigint;
  readonly incarnation: string | undefined;
  readonly origin?: ClusterOrigin | undefined;
  /** False: the caller is of another incarnation or origin, and its request is to be refused. */
  admits(caller: PeerCaller): boolean;
  report(): PeerReport;
  /** Takes over the message and its buffers. */
  receive(message: Message): Receipt;
  /** Resolves once the file is stored and passed to Raft. Rejects if the snapshot is refused. */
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
  /** As the leader (LE-04, PE-09). Rejects with an EtcdError, `NotPrimaryLessor` elsewhere. */
  renewForPeer(leaseId: bigint): Promise<number>;
  leaseTimesForPeer(leaseId: bigint, withKeys: boolean): Promise<LeaseAnswer>;
  promoteForPeer(learnerId: bigint): Promise<readonly PeerMember[]>;
  hashKvForPeer(revision: number): Promise<PeerHash>;
  /**
   * Replaces `lost` and returns all members. A follower forwards the request to the leader if it
   * comes from `lost` itself, which may not know the leader, and otherwise rejects with
   * `NotLeader`.
   */
  replaceForPeer(lost: LostMember, from: bigint): Promise<readonly PeerMember[]>;
  /** The members that must be removed before `id`. Rejects with `NotLeader` on a follower. */
  blockersForPeer(id: bigint): Promise<readonly PeerMember[]>;
  /** A peer reaches another process at this member's URL. The network has closed itself. */
  duplicated(): void;
  /** The last message to the member could not be sent. */
  unreachable(id: bigint): void;
  snapshotSent(id: bigint, isFailure: boolean): void;
  /** The member's host is up but refuses connections, so its process has exited. */
  processGone(id: bigint): void;
  /** A peer answered 410: this member was removed from the cluster (PE-20). */
  removedByPeers(): void;
}

/** Metrics of one peer since this process started, kept while the peer is a member. */
export interface PeerMetrics {
  readonly id: bigint;
  /** A stream is up, in either direction. */
  readonly isActive: boolean;
  /** Open streams: up to two dialed by this member and two by the peer. */
  readonly streams: number;
  readonly sentBytes: Counter;
  readonly receivedBytes: Counter;
  readonly sentFailures: Counter;
  readonly receivedFailures: Counter;
  /** Transitions from active to inactive. */
  readonly disconnects: Counter;
  readonly roundTripSeconds: Histogram;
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

/** Counts of one other member, for the v2 API's statistics. */
export interface PeerTraffic extends Pick<PeerMetrics, "id" | "sentFailures"> {
  readonly appendsSent: number;
  readonly appendsReceived: number;
  /** Round-trip times of the periodic probes; all 0 before the first. */
  readonly roundTripMs: Readonly<
    Record<"current" | "average" | "standardDeviation" | "minimum" | "maximum", number>
  >;
}
