/** Decides what an undo does with one key. */
import type { Key } from "#base";
import { REGISTRY_PREFIX_DEFAULT, registryKeys } from "#client/guard";
import type { Pair, Rules, SkipReason, UndoStep } from "./types.ts";

const EMPTY = Buffer.alloc(0);
/** kube-apiserver instances coordinate their compactions through this key. */
const COMPACT_REV_KEY = "compact_rev_key";
const GUARD_KEYS = registryKeys(REGISTRY_PREFIX_DEFAULT);
const PROTECTED_KEYS: ReadonlySet<Key> = new Set([
  COMPACT_REV_KEY,
  GUARD_KEYS.barrier,
  GUARD_KEYS.heartbeat,
  GUARD_KEYS.settled,
]);

/**
 * One key at three times: in the state to restore, at `keepAfter` (the last revision to undo), and
 * now. An undefined pair means that the key was missing.
 */
export interface KeyHistory {
  readonly key: Key;
  readonly earlier: Pair | undefined;
  /**
   * The key's mod revision at `keepAfter`: 0 if the key was missing, undefined if that revision is
   * compacted.
   */
  readonly keptModRevision: number | undefined;
  readonly now: Pair | undefined;
}

/**
 * Returns the undo step for a key, or undefined if it needs no change. `isLeaseGone` is true if the
 * lease that the key had in the earlier state no longer exists.
 */
export function decide(
  history: KeyHistory,
  rules: Rules,
  isLeaseGone: boolean,
): UndoStep | undefined {
  const { key, earlier, keptModRevision, now } = history;
  if (rules.isOnlyDeleted && now !== undefined && keptModRevision !== 0) return undefined;
  const lease = isLeaseGone && rules.leased === "all" ? 0n : (earlier?.lease ?? 0n);
  const isSame =
    earlier === undefined || now === undefined
      ? earlier === now
      : lease === now.lease && earlier.value.equals(now.value);
  if (isSame) return undefined;
  const isWrittenLater =
    now === undefined ? (keptModRevision ?? 0) !== 0 : now.modRevision > rules.keepAfter;
  // The revisions that are being undone did not touch this key.
  if (isWrittenLater && keptModRevision === (earlier?.modRevision ?? 0)) return undefined;
  const reason =
    policyReason(history, rules, isLeaseGone) ?? (isWrittenLater ? "written-later" : undefined);
  if (reason !== undefined) return { action: "skip", key, reason };
  const modRevision = now?.modRevision ?? 0;
  if (earlier === undefined) return { action: "delete", key, value: EMPTY, lease, modRevision };
  // Copy the value, because it shares memory with a whole page of keys and would keep that page
  // from being freed.
  const value = Buffer.from(earlier.value);
  return { action: now === undefined ? "create" : "change", key, value, lease, modRevision };
}

function policyReason(
  { key, earlier, now }: KeyHistory,
  { leased }: Rules,
  isLeaseGone: boolean,
): SkipReason | undefined {
  if (PROTECTED_KEYS.has(key) || key.startsWith(GUARD_KEYS.guards)) return "protected";
  const hasLease = (earlier?.lease ?? 0n) !== 0n || (now?.lease ?? 0n) !== 0n;
  if (leased === "skip" && hasLease) return "leased";
  return leased === "live" && isLeaseGone ? "lease-gone" : undefined;
}
