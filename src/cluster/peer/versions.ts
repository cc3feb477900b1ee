/** Peer header names and version compatibility checks (PE-39). */
import type { HttpHeaders } from "#io";

/** The oldest etcd version that this member can talk to. */
export const MIN_CLUSTER_VERSION = "3.0.0";
/** Assumed for a peer that sends no version header. */
const DEFAULT_VERSION = "2.0.0";

/**
 * For each major version of etcd, the newest minor version that is known to support both types of
 * Raft stream (msgapp and message).
 */
const STREAMS_MINOR_MAX: Readonly<Record<number, number>> = { 2: 3, 3: 7 };
/** The first version that supports both stream types. */
const STREAMS_FROM = [2, 1] as const;

export const HEADER = {
  clusterId: "x-etcd-cluster-id",
  from: "x-server-from",
  serverVersion: "x-server-version",
  minClusterVersion: "x-min-cluster-version",
  raftTo: "x-raft-to",
  peerUrls: "x-peerurls",
  /** Sent only by Holdfast. Implies support for resuming snapshot transfers. */
  holdfastVersion: "x-holdfast-version",
  /** A comma-separated list of `PEER_FEATURES`. */
  features: "x-holdfast-features",
  /** The sender's --zone in base64url, since it may be any text. Missing if it has none. */
  zone: "x-holdfast-zone",
  /** "true" if the sender was started with --replica. */
  replica: "x-holdfast-replica",
  /** The ID of the responding member. */
  memberId: "x-holdfast-member-id",
  /** A random ID of the sending process, used to detect clones (process-check.ts). */
  process: "x-holdfast-process",
  /** Set when a request is refused because it comes from a clone of a running member. */
  duplicate: "x-holdfast-duplicate",
  /**
   * The sender's cluster incarnation ID, which changes with each restore. Omitted until the sender
   * has such an ID.
   */
  incarnation: "x-holdfast-incarnation",
  lineage: "x-holdfast-lineage",
  /** Whether the sender's cluster began empty or from a snapshot (`ClusterOrigin`). */
  origin: "x-holdfast-origin",
  /** Headers of the response to /members (report.ts). */
  leader: "x-holdfast-leader",
  keys: "x-holdfast-keys",
  revision: "x-holdfast-revision",
  replacing: "x-holdfast-replacing",
  holdsData: "x-holdfast-holds-data",
  tokenIds: "x-holdfast-tokens",
  keptMinorVersion: "x-holdfast-compat",
  parent: "x-holdfast-parent",
  /** The size of the whole snapshot file. */
  snapshotBytes: "x-holdfast-bytes",
  snapshotCold: "x-holdfast-cold",
  snapshotOffset: "x-holdfast-offset",
  snapshotChecksum: "x-holdfast-checksum",
  /**
   * `snapshotsTaken` is the snapshot format that a member accepts besides bbolt. `snapshotFormat`
   * is the format of the snapshot being sent.
   */
  snapshotsTaken: "x-holdfast-snapshots",
  snapshotFormat: "x-holdfast-format",
  /** Set by a member with --value-compression: the format of compressed records that it accepts. */
  compressedRecords: "x-holdfast-records",
  /**
   * The compression of a snapshot transfer. Before a transfer, the sender asks where to resume, and
   * the receiver offers an encoding with this header in its response. The sender repeats the header
   * if the transfer uses that encoding.
   */
  snapshotEncoding: "x-holdfast-encoding",
} as const;

/** The header value for a snapshot that is sent as zstd-compressed blocks (snapshot-blocks.ts). */
export const BLOCK_ENCODING = "zstd-blocks-1";

/**
 * The header value for Holdfast's own snapshot format (datadir/native-snapshot.ts). Increment its
 * number when the file or record format changes.
 */
export const STORE_FORMAT = "store-1";

/**
 * The header value for the format of compressed values in a store (backend/compressed-record.ts).
 */
export const COMPRESSED_RECORDS = "zstd-1";

export function takesCompressedStores(headers: HttpHeaders): boolean {
  return headers[HEADER.compressedRecords] === COMPRESSED_RECORDS;
}

export function takesStores(headers: HttpHeaders): boolean {
  return headers[HEADER.snapshotsTaken] === STORE_FORMAT;
}

/** Returns `[major, minor, patch]`, or undefined if `text` is not a version. */
export function parseVersion(text: string): readonly [number, number, number] | undefined {
  const match = /^(\d{1,6})\.(\d{1,6})\.(\d{1,6})(?:[-+].*)?$/.exec(text);
  return match === null ? undefined : [Number(match[1]), Number(match[2]), Number(match[3])];
}

/** Negative if `a` is older than `b`. Compares only the parts that `b` has. */
export function compareVersions(a: readonly number[], b: readonly number[]): number {
  for (let at = 0; at < b.length; at += 1) {
    const difference = (a[at] as number) - (b[at] as number);
    if (difference !== 0) return difference;
  }
  return 0;
}

/** Whether each side's server version is at least the other side's minimum cluster version. */
export function areCompatible(headers: HttpHeaders, serverVersion: string): boolean {
  const theirs = parseVersion(headers[HEADER.serverVersion] ?? DEFAULT_VERSION);
  const theirMin = parseVersion(headers[HEADER.minClusterVersion] ?? DEFAULT_VERSION);
  const ours = parseVersion(serverVersion);
  const ourMin = parseVersion(MIN_CLUSTER_VERSION);
  if (!theirs || !theirMin || !ours || !ourMin) return false;
  return compareVersions(theirs, ourMin) >= 0 && compareVersions(ours, theirMin) >= 0;
}

/**
 * Whether a dialed peer supports Raft streams. This is assumed if its version is at least ours. An
 * older version must be in the range known to support them.
 */
export function supportsStreams(headers: HttpHeaders, serverVersion: string): boolean {
  const theirs = parseVersion(headers[HEADER.serverVersion] ?? DEFAULT_VERSION);
  const ours = parseVersion(serverVersion);
  if (!theirs || !ours) return false;
  if (compareVersions(theirs, ours.slice(0, 2)) >= 0) return true;
  const minorMax = STREAMS_MINOR_MAX[theirs[0]];
  return (
    compareVersions(theirs, STREAMS_FROM) >= 0 && minorMax !== undefined && theirs[1] <= minorMax
  );
}

/** Parses a hexadecimal ID from a header or path. Returns 0n if it is missing or invalid. */
export function parseId(text: string | undefined): bigint {
  return text !== undefined && /^[0-9a-fA-F]{1,16}$/.test(text) ? BigInt(`0x${text}`) : 0n;
}
