/**
 * Reads and writes the file <data>/member/epoch, which helps to detect that a member's disk was
 * rolled back (docs/internals/integrity.md). It holds the boot epoch (how often the member has
 * started), a list of recent starts, and why the member is quarantined, if it is. The format is
 * checksummed JSON (sealed-file.ts).
 */
import { parseJsonObject } from "#base";
import type { Disk } from "#io";
import { LINEAGE, type Lineage } from "#lineage";
import { matches } from "#schema";
import type { BootEpoch } from "#wire";
import { inferLossReason } from "./migrations/loss-reason.ts";
import { unsealed, writeSealed } from "./sealed-file.ts";
import { type OnUnreadable, readWhole } from "./whole-file.ts";

const LOSS_REASONS = [
  /** The disk lacks state that the member had acknowledged, or its WAL is corrupt. */
  "rolled-back",
  /** The member's disk was rolled back unnoticed, and the member has run on it since. */
  "forked",
  /** The member has served before, but started with an empty data directory. */
  "empty",
  /** The leader lacks entries that this member has committed, so the leader lost data. */
  "diverged",
  /** The leader lacks entries committed here, and an operator chose the leader's timeline. */
  "overruled",
] as const;

/** Why a member may no longer take part in Raft under its id. */
export interface Loss {
  readonly reason: (typeof LOSS_REASONS)[number];
  /** A description for operators. */
  readonly evidence: string;
  /** Set if the leader reported this member as a voter; local data may predate the promotion. */
  readonly wasVoter?: boolean;
}

export const EMPTY_DATA_DIRECTORY: Loss = {
  reason: "empty",
  evidence: "its data directory was empty",
};

/** One start of the member. */
export interface BootRecord {
  readonly epoch: number;
  readonly nonce: number;
  /** The member's last log index when it started. */
  readonly lastIndex: number;
}

/** How many starts are recorded; older ones are dropped. */
const BOOTS_MAX = 256;

export interface StoredBootEpoch extends BootEpoch {
  /** Oldest first. */
  readonly boots?: readonly BootRecord[];
  /** These three fields store why the member is quarantined; `lossIn` reads them as a `Loss`. */
  readonly lost?: string;
  readonly lostReason?: Loss["reason"];
  readonly wasVoter?: boolean;
  /**
   * If the store was moved aside because its WAL was lost, records which writes that store held.
   */
  readonly heldWrites?: Lineage | undefined;
}

export function withBoot(stored: StoredBootEpoch, lastIndex: number): StoredBootEpoch {
  const { epoch, nonce, boots = [] } = stored;
  return { ...stored, boots: [...boots, { epoch, nonce, lastIndex }].slice(-BOOTS_MAX) };
}

export function withLoss(stored: StoredBootEpoch, loss: Loss): StoredBootEpoch {
  const { evidence, reason, wasVoter } = loss;
  return { ...stored, lost: evidence, lostReason: reason, ...(wasVoter && { wasVoter }) };
}

export function lossIn({ lost, lostReason, wasVoter }: StoredBootEpoch): Loss | undefined {
  if (lost === undefined) return undefined;
  return {
    reason: lostReason ?? inferLossReason(lost),
    evidence: lost,
    ...(wasVoter && { wasVoter }),
  };
}

/** The boot epoch of a member that has never started. */
export const NO_BOOT_EPOCH: BootEpoch = { epoch: 0, nonce: 0, base: 0 };

/**
 * Returns the epoch after the stored one, without persisting it. If the file is corrupt, the wall
 * clock in seconds becomes the epoch, which exceeds any count of starts.
 */
export async function nextBootEpoch(
  disk: Disk,
  path: string,
  { nonce, wallMs }: { readonly nonce: number; readonly wallMs: number },
  onUnreadable?: OnUnreadable,
): Promise<{ bootEpoch: StoredBootEpoch; isDamaged: boolean }> {
  const stored = await readBootEpoch(disk, path, onUnreadable);
  if (stored === undefined) {
    return { bootEpoch: { epoch: Math.floor(wallMs / 1_000), nonce, base: 0 }, isDamaged: true };
  }
  return { bootEpoch: { ...stored, epoch: stored.epoch + 1, nonce }, isDamaged: false };
}

/** Reads the boot epoch file. Returns epoch 0 if it is missing, and undefined if it is corrupt. */
export async function readBootEpoch(
  disk: Disk,
  path: string,
  onUnreadable?: OnUnreadable,
): Promise<StoredBootEpoch | undefined> {
  const bytes = await readWhole(disk, path, onUnreadable);
  return bytes === undefined ? NO_BOOT_EPOCH : parseBootEpoch(unsealed(bytes));
}

function parseBootEpoch(text: string | undefined): StoredBootEpoch | undefined {
  if (text === undefined) return undefined;
  const parsed = parseJsonObject(text);
  const { epoch, nonce, base, boots, lost, wasVoter, heldWrites } = parsed ?? {};
  if (!isU32(epoch) || !isU32(nonce) || !isU32(base)) return undefined;
  const lostReason = LOSS_REASONS.find((reason) => reason === parsed?.["lostReason"]);
  return {
    epoch,
    nonce,
    base,
    ...(Array.isArray(boots) && { boots: boots.filter(isBootRecord) }),
    ...(typeof lost === "string" && { lost }),
    ...(lostReason !== undefined && { lostReason }),
    ...(wasVoter === true && { wasVoter }),
    ...(matches(LINEAGE, heldWrites) && { heldWrites }),
  };
}

function isBootRecord(value: unknown): value is BootRecord {
  const { epoch, nonce, lastIndex } = (value ?? {}) as Record<string, unknown>;
  return isU32(epoch) && Number.isSafeInteger(nonce) && Number.isSafeInteger(lastIndex);
}

function isU32(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0 && (value as number) < 2 ** 32 - 1;
}

export function writeBootEpoch(disk: Disk, path: string, stored: StoredBootEpoch): Promise<void> {
  return writeSealed(disk, path, JSON.stringify(stored));
}
