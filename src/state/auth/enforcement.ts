/**
 * The rows that say whether authentication is on: etcd's `authEnabled`, and a second row, which
 * etcd ignores, that says whether the first is enforced or suspended. Only a migration of #datadir
 * suspends it.
 */
import type { Backend } from "#backend";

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

/** Writes the second row, if authentication is on and the store lacks that row. */
export function completeAuthMode(backend: Rows, mode: "on" | "suspended"): void {
  if (readAuthMode(backend) === "off" || backend.get("auth", ENFORCEMENT_KEY) !== undefined) return;
  backend.put("auth", ENFORCEMENT_KEY, mode === "suspended" ? SUSPENDED : ENFORCED);
}
