/**
 * The rows that say whether authentication is on.
 *
 * Holdfast 0.1.0 had no authentication, but could restore a snapshot in which it was on
 * (`--without-auth`), and kept etcd's `authEnabled` row. Such a store must go on serving anonymous
 * clients after an upgrade. A second row, which etcd ignores, therefore records whether
 * `authEnabled` is enforced or suspended.
 */
import { type Backend, META_DIGEST } from "#backend";
import { decodeStateDigest } from "#wire";

export type AuthMode = "off" | "on" | "suspended";

type Rows = Pick<Backend, "get" | "put">;

const ENABLED_KEY = Buffer.from("authEnabled");
const ENFORCEMENT_KEY = Buffer.from("holdfastEnforcement");
const ENFORCED = Buffer.from("enforced");
const SUSPENDED = Buffer.from("suspended");

export function readAuthMode(backend: Pick<Backend, "get">): AuthMode {
  if (backend.get("auth", ENABLED_KEY)?.[0] !== 1) return "off";
  return backend.get("auth", ENFORCEMENT_KEY)?.equals(SUSPENDED) === true ? "suspended" : "on";
}

export function writeAuthMode(backend: Rows, mode: "off" | "on"): void {
  backend.put("auth", ENABLED_KEY, Buffer.of(mode === "on" ? 1 : 0));
  backend.put("auth", ENFORCEMENT_KEY, ENFORCED);
}

/**
 * If authentication is on, makes sure that the store has the row that says whether it is enforced
 * or suspended. Each member does this when it first opens the store, so call it before entries are
 * applied, outside the state digest.
 *
 * A store without the row was last written either by Holdfast 0.1.0, which did not enforce
 * authentication, or by etcd, which did. The state digest tells them apart: 0.1.0 kept it current,
 * and etcd never updates it. Later releases write the row no later than the digest.
 */
export function migrateAuthMode(backend: Rows & Pick<Backend, "applied">): void {
  if (readAuthMode(backend) === "off" || backend.get("auth", ENFORCEMENT_KEY) !== undefined) return;
  const digest = decodeStateDigest(backend.get("meta", META_DIGEST));
  const isOfOldHoldfast = digest?.index === backend.applied.index;
  backend.put("auth", ENFORCEMENT_KEY, isOfOldHoldfast ? SUSPENDED : ENFORCED);
}
