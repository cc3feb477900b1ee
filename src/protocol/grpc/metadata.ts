/**
 * A Holdfast extension. If a request has this field, the response header has it too, with the
 * cluster's incarnation, or empty while a new cluster has none yet. etcd ignores it.
 */
export const INCARNATION_FIELD = "holdfast-incarnation";
