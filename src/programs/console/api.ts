/**
 * The messages between the browser and the console's server: `POST /api/<call>`, JSON both ways.
 * This file imports nothing, because both sides compile it.
 */

/** A key or prefix with one character for each byte, so that binary keys survive JSON. */
export type Key = string;

export type AuthMode = "none" | "token" | "cluster";
export type ValueFormat = "text" | "json" | "yaml" | "protobuf" | "hex";

export interface Failure {
  /**
   * "unknown": a write may or may not have been applied. After all others, it was not, except for
   * the part of an undo that the message counts.
   */
  readonly kind:
    | "login"
    | "denied"
    | "compacted"
    | "conflict"
    | "invalid"
    | "refused"
    | "unavailable"
    | "unknown";
  readonly message: string;
}

/** Any response may say what it leaves out. The browser shows that above the data. */
export interface MaybeCutShort {
  readonly omitted?: string | undefined;
}

/**
 * After a write with an unknown outcome, "check" finds out whether it was applied, and "again" also
 * applies it if it was not. The default is "first".
 */
export type Attempt = "first" | "again" | "check";

export interface MemberView {
  readonly id: string;
  readonly name: string;
  readonly role: string;
  readonly clientUrls: readonly string[];
  readonly peerUrls: readonly string[];
  /** The version of etcd that the member identifies as. */
  readonly version: string | undefined;
  /** The member's Holdfast release. Undefined for etcd, and if the member does not report it. */
  readonly release: string | undefined;
  readonly zone: string | undefined;
  readonly leaderPriority: number | undefined;
  /** Whether the member was made leader by move-leader, which overrides leader priorities. */
  readonly isLeaderHeld: boolean;
  readonly lagEntries: number | undefined;
  /** For a replica, the time since it last had every committed write. */
  readonly lagSeconds: number | undefined;
  /** The round-trip times to the other members, each like "m2 40 ms". */
  readonly roundTrips: readonly string[];
  readonly dbBytes: number | undefined;
  readonly quotaBytes: number | undefined;
  /** What counts toward the quota. The file can be larger, even than the quota. */
  readonly quotaUsedBytes: number | undefined;
  readonly alarms: readonly string[];
  readonly certificateExpiresMs: number | undefined;
}

export interface ChartSample {
  readonly atMs: number;
  readonly readsPerSecond: number | null;
  readonly writesPerSecond: number | null;
  /** The 99th percentile of fsync latency, on the member where it is highest. */
  readonly fsyncMs: number | null;
  readonly commitMs: number | null;
  /** The same for range requests, and for puts, deletes and transactions. */
  readonly readMs: number | null;
  readonly writeMs: number | null;
}

export interface RestorableView {
  /** The time of the oldest snapshot. */
  readonly oldestMs: number;
  /** Every revision from this time up to `newestMs` can be restored. */
  readonly continuousSinceMs: number;
  readonly newestMs: number;
}

export interface HostView {
  readonly name: string;
  readonly role: string;
  /** Whether the host's member is running but is not storing new entries. */
  readonly isStalled: boolean;
  /** The running hosts to which this host has no connection. */
  readonly cutFrom: readonly string[];
  /** If the cluster has forked, the timeline that this host is on: 1 or 2. */
  readonly history: number | undefined;
}

export interface ZoneView {
  /** The zone's name. It is empty for the group of hosts that have no zone. */
  readonly name: string;
  readonly hosts: readonly HostView[];
}

export interface FindingView {
  readonly severity: "error" | "warning";
  readonly member?: string;
  readonly problem: string;
  readonly risk: string;
  readonly action: string;
}

export interface IncidentView {
  readonly level: "error" | "warning" | "progress";
  readonly cause: FindingView;
  readonly symptoms: readonly string[];
}

export interface ClusterView {
  readonly atMs: number;
  readonly tone: "good" | "warning" | "error";
  readonly summary: string;
  readonly findings: readonly FindingView[];
  readonly incidents: readonly IncidentView[];
  readonly zones: readonly ZoneView[];
  readonly members: readonly MemberView[];
  readonly alarms: readonly string[];
  readonly revision: number | undefined;
  readonly keys: number | undefined;
  /** The time of the last backup, or 0 if there is none. Undefined if servers do not report it. */
  readonly backupAtMs: number | undefined;
  /**
   * The period that the backups can restore. Undefined if no member that responded is uploading
   * backups.
   */
  readonly restorable: RestorableView | undefined;
  readonly samples: readonly ChartSample[];
}

export interface TimelineEvent {
  readonly at: string;
  readonly kind: "election" | "membership" | "availability" | "alarm" | "integrity" | "fleet";
  readonly text: string;
  readonly detail?: string;
}

export interface Outage {
  readonly problem: string;
  readonly sinceMs: number;
}

export interface FleetView {
  readonly size: number;
  readonly healthyVoters: number;
  readonly standbys: number;
  readonly plan: { readonly state: string; readonly text: string };
  readonly hosts: readonly {
    readonly name: string;
    readonly zone: string;
    readonly version: string;
    readonly role: string;
    readonly health: string;
    readonly memberId?: string;
    readonly lag?: number;
    readonly lagSeconds?: number;
    readonly isDrained: boolean;
    readonly note?: string;
  }[];
  readonly restart?: {
    readonly state: string;
    readonly pending: readonly unknown[];
    readonly reason?: string;
  };
  readonly events: readonly { readonly at: string; readonly text: string }[];
}

export interface KeyVersion {
  readonly modRevision: number;
  readonly createRevision: number;
  readonly version: number;
  readonly lease: string | undefined;
  readonly bytes: number;
  /** The value, formatted for display. Undefined while the value is masked as a secret. */
  readonly text: string | undefined;
}

export interface KeyView {
  /** The key's versions, newest first. Empty if the key does not exist. */
  readonly versions: readonly KeyVersion[];
  /** Why the list of versions ends. */
  readonly end: "created" | "compacted" | "more";
  readonly format: ValueFormat;
  readonly formats: readonly ValueFormat[];
  readonly isSecret: boolean;
  /** The value of `versions[0]`, if a text area can hold it without changing it. */
  readonly editable: string | undefined;
  /** The key's mod revision at the latest revision; 0 if it no longer exists. */
  readonly latestModRevision: number;
}

/** The totals of a directory, or of a single key. */
export interface PrefixUsage {
  readonly prefix: Key;
  readonly isKey: boolean;
  keys: number;
  bytes: number;
  writes: number;
}

/** What one revision did under a prefix. */
export interface ChangeView {
  readonly revision: number;
  /** It was written between these times, as far as the console has seen. */
  readonly time: { readonly afterMs: number | undefined; readonly beforeMs: number } | undefined;
  readonly puts: number;
  readonly deletes: number;
  /** The lowest and the highest of its keys. */
  readonly firstKey: Key;
  readonly lastKey: Key;
  /** The first few keys. `excerpt` is undefined if the value looks like a secret. */
  readonly keys: readonly {
    readonly key: Key;
    readonly action: "created" | "changed" | "deleted";
    readonly excerpt: string | undefined;
  }[];
}

/** The `width` revisions up to `last`. With 0, the server chooses. */
export interface RevisionWindow {
  readonly last: number;
  readonly width: number;
  /** An earlier revision up to which there are many changes, if one is known. */
  readonly busy?: number;
}

/** The keys `<name>/<lease>`, in the order of their creation. */
export interface QueueView {
  readonly name: Key;
  /** A lock's keys have no values. Those of an election look like service registrations. */
  readonly kind: "lock" | "election";
  /** The oldest key under the name. */
  readonly first: Key;
  /** Whether `first` is no contender, so that all contenders wait. */
  readonly isBlocked: boolean;
  /** The start of a contender's value: the first one's, unless blocked. Undefined for a secret. */
  readonly excerpt: string | undefined;
  readonly contenders: number;
}

export interface LeasesView extends MaybeCutShort {
  readonly total: number;
  readonly pageSize: number;
  readonly leases: readonly {
    readonly id: string;
    readonly ttlSeconds: number;
    readonly grantedSeconds: number;
    readonly keyCount: number;
    readonly keys: readonly Key[];
  }[];
  readonly queues: readonly QueueView[];
}

export interface IdentityView {
  /** Whether the user may do everything, as all may while authentication is off. */
  readonly isRoot: boolean;
  /** What any other user may read. Empty if the console does not know the user's name. */
  readonly readable: readonly PermissionView[];
}

export interface PermissionView {
  readonly access: string;
  readonly span: "key" | "prefix" | "range" | "from" | "all";
  readonly key: Key;
  readonly rangeEnd: Key;
}

/** One page of the users, and one of the roles. */
export interface AccessView {
  readonly isEnabled: boolean;
  readonly hasMore: boolean;
  readonly users: readonly { readonly name: string; readonly roles: readonly string[] }[];
  readonly roles: readonly {
    readonly name: string;
    readonly permissions: readonly PermissionView[];
  }[];
}

export interface GuardsView {
  readonly guards: readonly {
    readonly id: string;
    readonly name: string;
    readonly key: string;
    readonly state: string;
    readonly revision: number | undefined;
    readonly maxStaleMs: number | undefined;
    readonly isBehind: boolean;
  }[];
  readonly switchover: { revision: number; confirmed: number; total: number } | undefined;
}

export interface SubnetsView {
  readonly prefix: string;
  readonly config: { network: string; backend: string; capacity: number } | null;
  readonly configError: string | null;
  readonly graceSeconds: number | null;
  readonly leases: readonly {
    readonly subnet: string;
    readonly ipv6Subnet: string | null;
    readonly publicIP: string;
    readonly backend: string | null;
    readonly ttlSeconds: number | null;
    readonly restored: boolean;
    readonly overlaps: readonly string[];
  }[];
  readonly malformed: readonly { readonly key: string; readonly error: string }[];
}

interface LoadCells {
  /** This row's share, from 0 to 1, of the column that the table is sorted by. */
  readonly share: number;
  /** The formatted value of each column. */
  readonly cells: readonly string[];
}

export interface LoadView {
  readonly columns: readonly { readonly name: string; readonly title: string }[];
  /** Each row's `name` is already escaped for display; it is not a `Key` byte string. */
  readonly rows: readonly (LoadCells & { readonly name: string })[];
  readonly other: LoadCells | undefined;
  readonly total: LoadCells;
  readonly members: readonly { readonly name: string; readonly problem?: string }[];
}

/** What an undo would do, or has done. */
export interface UndoView {
  readonly counts: Readonly<Record<"create" | "change" | "delete" | "skip", number>>;
  /** The first few keys that each action applies to. `reason` says why a key is skipped. */
  readonly steps: readonly {
    readonly action: keyof UndoView["counts"];
    readonly key: Key;
    readonly reason: string | undefined;
  }[];
  /** The cluster's revision when the call began. */
  readonly revision: number;
  /** The cluster ID and incarnation. The value changes when the cluster is wiped or restored. */
  readonly history: string;
}

export interface UndoRequest {
  prefix: Key;
  toRevision: number;
  isOnlyDeleted: boolean;
  /** If set, only the revision after `toRevision` is undone, whose keys lie between these. */
  firstKey?: Key;
  lastKey?: Key;
}

type Empty = Record<string, never>;

/** Each call's request and response. A revision of 0 means the latest. */
export interface Calls {
  login: [{ name: string; secret: string }, { session: string }];
  logout: [Empty, Empty];
  session: [
    Empty,
    { auth: AuthMode; user: string | undefined; allowsWrites: boolean; hasFleet: boolean },
  ];
  identity: [Empty, IdentityView];
  /** Finds out within three seconds whether the cluster serves. `problem` says why it does not. */
  contact: [Empty, { outage: Outage | undefined }];
  cluster: [Empty, ClusterView];
  events: [Empty, { sinceMs: number; events: readonly TimelineEvent[] } & MaybeCutShort];
  fleet: [Empty, { fleet: FleetView | undefined }];
  list: [
    { prefix: Key; from: Key; limit: number; revision: number },
    { entries: readonly { path: Key; isDirectory: boolean }[]; next: Key | undefined },
  ];
  /** One bounded step of a search within key names. It goes on with `next` as `from`. */
  search: [
    { prefix: Key; contains: Key; from: Key; revision: number },
    { keys: readonly Key[]; searched: number; next: Key | undefined; revision: number },
  ];
  count: [{ prefixes: readonly Key[]; revision: number }, { counts: number[]; revision: number }];
  /** Long poll: waits until a key under the prefix changes after revision `after`, or a timeout. */
  wait: [{ prefix: Key; after: number }, { revision: number; hasChanged: boolean }];
  /** One bounded step back through the changes. `compacted` is set if that ended the history. */
  changes: [
    { prefix: Key } & RevisionWindow,
    {
      changes: readonly ChangeView[];
      revision: number;
      next: RevisionWindow | undefined;
      compacted: number | undefined;
    } & MaybeCutShort,
  ];
  key: [{ key: Key; revision: number; format: string; reveal: boolean }, KeyView];
  /** One bounded step of a scan. `groups` has the largest, the first and the last, in order. */
  usage: [
    { prefix: Key; from: Key; revision: number; sort: "bytes" | "writes"; limit: number },
    {
      groups: PrefixUsage[];
      total: Pick<PrefixUsage, "keys" | "bytes" | "writes">;
      next: Key | undefined;
      revision: number;
      remaining: number;
    },
  ];
  load: [{ by: string; seconds: number; sort: string }, LoadView];
  leases: [{ page: number }, LeasesView];
  access: [{ page: number }, AccessView];
  guards: [{ prefix: string }, GuardsView];
  subnets: [{ prefix: string }, SubnetsView];
  put: [{ key: Key; value: string; modRevision: number }, Empty];
  revert: [{ key: Key; toRevision: number; modRevision: number }, Empty];
  /** Deletes a key or prefix. Fails if a key to be deleted was written after `revision`. */
  delete: [{ key: Key; isPrefix: boolean; revision: number }, Empty];
  undoPreview: [UndoRequest, UndoView];
  /**
   * Performs an undo. Call `undoPreview` first, and pass the `revision` that it returns as
   * `keepAfter`, and the `history` that it returns as `history`.
   */
  undo: [UndoRequest & { keepAfter: number; history: string }, UndoView];
  moveLeader: [{ id: string }, Empty];
}

export type CallName = keyof Calls;
export type WriteName = "put" | "revert" | "delete" | "undo" | "moveLeader";
export type RequestOf<Name extends CallName> = Calls[Name][0];
export type ResponseOf<Name extends CallName> = Calls[Name][1];
