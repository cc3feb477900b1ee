/**
 * The members of one cluster to each other: `PeerNetwork` is what a member asks of the network
 * (peer/ speaks rafthttp; a simulator moves the messages itself), `PeerHandler` is what the network
 * tells a member.
 */
import type { Counter, Histogram } from "../base/index.ts";
import { Code, EtcdError } from "../errors/index.ts";
import type { Message } from "../wire/index.ts";

/**
 * What travels: a bbolt file, which every member takes, or the store's own file with its key index,
 * which members of our own kind take.
 */
export type SnapshotFormat = "bbolt" | "store";

/** A consistent image of the whole store, made while it is read. */
export interface SnapshotImage {
  /** Its sender does without most of it in the system's cache: so can its receiver. */
  readonly isCold?: boolean;
  /** Missing = "bbolt". */
  readonly format?: SnapshotFormat;
  readonly sizeBytes: number;
  /**
   * The bytes from `offset` to the end. Those of a bbolt file are the same each time; those of a
   * store's own file may differ where the store does not use them. Chunks of a bbolt file belong
   * to the receiver, one of a store's own file is borrowed until the next is asked for.
   */
  read(offset: number): AsyncIterable<Buffer>;
  /** Called once by whoever was given the image, when it is sent or given up. */
  close(): void;
}

export interface LeaseAnswer {
  /** -1 = unknown lease. */
  readonly ttlSeconds: number;
  readonly grantedTtlSeconds: number;
  /** One-byte strings, sorted. */
  readonly keys: readonly string[];
}

/** A row of `/members`. */
export interface PeerMember {
  readonly id: bigint;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
  /** It takes the place of a lost learner, and is not to vote either. Missing = no. */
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

/**
 * What a cluster's log starts from: nothing, or a snapshot with data. With the same flags both have
 * the same IDs and log positions, so until they have incarnations only this tells them apart.
 */
export type ClusterOrigin = "empty" | "restored";

export function parseOrigin(text: unknown): ClusterOrigin | undefined {
  return text === "empty" || text === "restored" ? text : undefined;
}

/** What a member tells anyone who asks at its peer URL, whatever cluster the asker is in. */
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
  /** The etcd minor version that it took over with its data. */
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
  /** Of members that are not ours. */
  readonly isEtcd?: true;
}

export interface PeerHash {
  readonly hash: number;
  readonly revision: number;
  readonly compactRevision: number;
  readonly hashRevision: number;
}

/** A member that lost what it had promised, and would come back under another id. */
export interface LostMember {
  readonly id: bigint;
  readonly peerUrls: readonly string[];
  /** As far as it knows: what it has may be old. */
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
 * Nothing here blocks or throws for a peer's fault. Questions reject with an EtcdError when the
 * peer refused with a known one, with a plain Error when it could not be asked.
 */
export interface PeerNetwork {
  /** Keeps connections to a member from now on. */
  add(id: bigint, urls: readonly string[]): void;
  update(id: bigint, urls: readonly string[]): void;
  /** Forgets a member: its streams are closed, and it is told 410 when it comes again. */
  remove(id: bigint): void;
  /**
   * Sends to `message.to`, in order per peer and kind. When the peer's queue is full or nothing
   * leads to it, the message is dropped and the handler told `unreachable`. The message is encoded
   * before this returns.
   */
  send(message: Message): void;
  /** What was sent leaves now, rather than at the end of the turn of the event loop. */
  flush(): void;
  /** Sends MsgSnap with its image; the outcome comes as `snapshotSent`. Takes over the image. */
  sendSnapshot(message: Message, image: SnapshotImage): void;
  /** Whether the member takes a store's own file as a snapshot. Missing = none is known to. */
  takesStores?(id: bigint): boolean;
  /** Whether the member is known to be of our own kind, and not etcd's. */
  isHoldfast(id: bigint): boolean;
  /**
   * As the member announced it on its last Raft stream; undefined until it has connected. Also
   * works for this member. To decide whether a feature may be used, ask `Member.features`.
   */
  releaseOf(id: bigint): PeerRelease | undefined;
  /** Monotonic ms since when messages flow to the member; undefined = they do not. */
  connectedSinceMs(id: bigint): number | undefined;
  versions(id: bigint): Promise<PeerVersions>;
  keepAlive(id: bigint, leaseId: bigint): Promise<number>;
  leaseTimes(id: bigint, leaseId: bigint, withKeys: boolean): Promise<LeaseAnswer>;
  promote(id: bigint, learnerId: bigint, token?: string): Promise<readonly PeerMember[]>;
  hashKv(id: bigint, revision: number): Promise<PeerHash>;
  /** Missing = nobody can be asked. */
  replace?(id: bigint, lost: LostMember): Promise<readonly PeerMember[]>;
  /** Asks the leader `id` which members must be removed before `member`. */
  removalBlockers(id: bigint, member: PeerMember): Promise<readonly PeerMember[]>;
  /** Hands over what is queued for at most a moment, then ends all connections. */
  close(): Promise<void>;
}

/** What became of a message that came in. */
export type Receipt = "taken" | "notForMe" | "senderRemoved";

export interface SnapshotArrival {
  /** As SnapshotImage.isCold. */
  readonly isCold?: boolean;
  readonly message: Message;
  /** Missing = "bbolt". */
  readonly format?: SnapshotFormat;
  /** Where in the file `chunks` begins: what `snapshotOffset` answered, or 0. */
  readonly offset: number;
  /** A chunk's memory is gone when the next one is asked for. */
  readonly chunks: AsyncIterable<Buffer>;
  /** base/TransferChecksum of the whole file, known after the last chunk; none from etcd. */
  checksum(): Buffer | undefined;
}

/** The member as its peers meet it. */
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
  /** Settles when the file is kept and the consensus has been told; rejects when it is refused. */
  receiveSnapshot(arrival: SnapshotArrival): Promise<void>;
  /** Bytes already here of a snapshot that broke off: the sender may go on from there. */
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
   * Answers all members. Only a leader does it; another member asks that for `lost` itself, which
   * may not know it, and rejects with `NotLeader` for any other asker.
   */
  replaceForPeer(lost: LostMember, from: bigint): Promise<readonly PeerMember[]>;
  /** The members that must be removed before `id`. Rejects with `NotLeader` on a follower. */
  blockersForPeer(id: bigint): Promise<readonly PeerMember[]>;
  /** A peer reaches another process at this member's URL. The network has closed itself. */
  duplicated(): void;
  /** The last message to a member did not go. */
  unreachable(id: bigint): void;
  snapshotSent(id: bigint, isFailure: boolean): void;
  /** Its host answers and nothing listens there any more: the process is gone. */
  processGone(id: bigint): void;
  /** A peer answered 410: this member was removed from the cluster (PE-20). */
  removedByPeers(): void;
}

/** Of one other member, since the start; its row stays while the member is known. */
export interface PeerMetrics {
  readonly id: bigint;
  /** A stream is up, in either direction. */
  readonly isActive: boolean;
  /** Up now: two that we have dialled and two that it has. */
  readonly streams: number;
  readonly sentBytes: Counter;
  readonly receivedBytes: Counter;
  readonly sentFailures: Counter;
  readonly receivedFailures: Counter;
  /** Times that it was active and ceased to be. */
  readonly disconnects: Counter;
  readonly roundTripSeconds: Histogram;
  /** Its clock minus ours, seconds, as the last probe saw it; undefined before the first. */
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
  /** Of the periodic probes; all 0 before the first. */
  readonly roundTripMs: Readonly<
    Record<"current" | "average" | "standardDeviation" | "minimum" | "maximum", number>
  >;
}
