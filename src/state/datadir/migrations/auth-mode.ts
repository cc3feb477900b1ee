/**
 * Holdfast 0.1.0 had no authentication, but could restore a snapshot in which it was on
 * (`--without-auth`), and kept etcd's `authEnabled` row. Such a store must go on serving anonymous
 * clients, so its authentication is marked as suspended.
 */
import { completeAuthMode } from "#auth";
import { type Backend, META_DIGEST } from "#backend";
import { decodeStateDigest } from "#wire";

/**
 * If authentication is on, makes sure that the store has the row that says whether it is enforced
 * or suspended. Each member does this when it first opens the store, so call it before entries are
 * applied, outside the state digest.
 *
 * A store without the row was last written either by Holdfast 0.1.0, which did not enforce
 * authentication, or by etcd, which did. The state digest tells them apart: 0.1.0 kept it current,
 * and etcd never updates it. Later releases write the row no later than the digest.
 */
export function migrateAuthMode(backend: Pick<Backend, "get" | "put" | "applied">): void {
  const digest = decodeStateDigest(backend.get("meta", META_DIGEST));
  completeAuthMode(backend, digest?.index === backend.applied.index ? "suspended" : "on");
}
