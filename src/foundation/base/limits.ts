/**
 * Limits shared across modules, each with the error for exceeding it. A limit that only one module
 * needs stays in that module.
 */

/** Largest request, before it is proposed (surface FR-03). If exceeded: `request is too large`. */
export const REQUEST_BYTES_MAX = 1_572_864;
/**
 * How many bytes a gRPC message may have beyond REQUEST_BYTES_MAX (FR-01). If exceeded:
 * ResourceExhausted.
 */
export const GRPC_OVERHEAD_BYTES = 512 * 1024;
/** Operations in one level of a transaction (FR-09). If exceeded: `too many operations`. */
export const TXN_OPS_MAX = 128;
/** Largest response. If exceeded: ResourceExhausted, although a write is still applied. */
export const RESPONSE_BYTES_MAX = 0x7fff_ffff;
/** Seconds a lease may live (LE-01). If exceeded: `too large lease TTL`. */
export const LEASE_TTL_SECONDS_MAX = 9_000_000_000;
/** Default quota for the store's size in bytes (QU-01). If exceeded: the NOSPACE alarm. */
export const QUOTA_BYTES_DEFAULT = 2 * 1024 * 1024 * 1024;
/** The least history that `space` mode keeps by default. kube-apiserver keeps as much. */
export const SPACE_RETENTION_MS = 5 * 60_000;
/** Longest --election-timeout. If exceeded: the server refuses to start. */
export const ELECTION_MS_MAX = 50_000;
/** The leader priority of a member that has none set. */
export const PRIORITY_DEFAULT = 1;

/** Returns the smaller of `bytesMax` and `budgetBytes`. An undefined budget means no limit. */
export function withinBudget(bytesMax: number, budgetBytes: number | undefined): number {
  return Math.min(bytesMax, budgetBytes ?? bytesMax);
}

/** `health` and deploy/monitoring/alerts.yaml warn when this share of the memory limit is used. */
export const MEMORY_WARNED_SHARE = 0.7;
/**
 * A warning is raised once this share of a limit is used. It applies to the storage quota, the key
 * index's memory, and file descriptors.
 */
export const NEARLY_USED_SHARE = 0.8;
