/**
 * The name of a gRPC metadata field that only Holdfast understands. If a request has this field,
 * the response header carries the cluster's incarnation ID (a random ID chosen at bootstrap), or ""
 * if the cluster has no such ID yet.
 */
export const INCARNATION_FIELD = "holdfast-incarnation";
