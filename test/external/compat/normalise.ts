/**
 * Formats responses as text on which two servers should agree. Cluster and member IDs, Raft terms
 * and remaining lease TTLs differ by server, and are masked.
 */
import type { Answer } from "../../support/harness/client.ts";

const MASKED = new Set(["clusterId", "memberId", "raftTerm"]);

/** Buffers as latin1 text, bigints as decimal text, so that a difference can be read. */
export function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) {
    const text = Buffer.from(value).toString("latin1");
    return text.length <= 80 ? text : `${text.slice(0, 40)}... ${text.length} bytes`;
  }
  if (typeof value === "bigint") return value.toString();
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== "object" || value === null) return value;
  const out: Record<string, unknown> = {};
  for (const [name, item] of Object.entries(value)) {
    if (!MASKED.has(name) && item !== undefined) out[name] = plain(item);
  }
  return out;
}

/** Formats a response or an error as one line. */
export function lineOf<T>(
  answer: Answer<T>,
  view: (value: T) => unknown = (value) => value,
): string {
  if (!answer.ok) return `refused ${answer.refusal.code}: ${answer.refusal.message}`;
  return JSON.stringify(plain(view(answer.value)));
}

/** Masks a remaining TTL as "some" if it is plausible, and otherwise returns it unchanged. */
export function remaining(ttl: bigint, grantedTtl: bigint): bigint | "some" {
  return ttl > 0n && ttl <= grantedTtl ? "some" : ttl;
}
