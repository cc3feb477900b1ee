/**
 * A Holdfast metadata field, which etcd ignores. If a request has it, the response header carries
 * the random ID of the cluster's bootstrap (incarnation), or "" while there is none yet.
 */
export const INCARNATION_FIELD = "holdfast-incarnation";
