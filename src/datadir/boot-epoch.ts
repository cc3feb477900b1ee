/**
 * What a member keeps of its lives (docs/design/integrity.md), in <data>/member/epoch: JSON, sealed
 * (sealed-file.ts), of the present one, durable before a word of it is said.
 */
import type { Disk } from "../io/index.ts";
import type { BootEpoch } from "../wire/index.ts";
import type { DataDirectory } from "./data-directory.ts";
import { unsealed, writeSealed } from "./sealed-file.ts";
import { readWhole } from "./whole-file.ts";

export interface StoredBootEpoch extends BootEpoch {
  /** Why this member is quarantined. */
  readonly lost?: string;
}

/** Of a member that has never started. */
export const NO_BOOT_EPOCH: BootEpoch = { epoch: 0, nonce: 0, base: 0 };

/**
 * A life after the one that is stored; not durable yet. Of a file that is damaged nothing is known
 * but that the life is later than all that were counted: the clock then gives its number.
 */
export async function nextBootEpoch(
  disk: Disk,
  path: string,
  { nonce, wallMs }: { readonly nonce: number; readonly wallMs: number },
): Promise<{ life: StoredBootEpoch; isDamaged: boolean }> {
  const stored = await readBootEpoch(disk, path);
  if (stored === undefined) {
    return { life: { epoch: Math.floor(wallMs / 1_000), nonce, base: 0 }, isDamaged: true };
  }
  return { life: { ...stored, epoch: stored.epoch + 1, nonce }, isDamaged: false };
}

/** Epoch 0 when there is none; undefined when the file is damaged. */
export async function readBootEpoch(
  disk: Disk,
  path: string,
): Promise<StoredBootEpoch | undefined> {
  const bytes = await readWhole(disk, path);
  return bytes === undefined ? NO_BOOT_EPOCH : lifeOf(unsealed(bytes));
}

function lifeOf(text: string | undefined): StoredBootEpoch | undefined {
  if (text === undefined) return undefined;
  let parsed: Record<string, unknown> | null;
  try {
    parsed = JSON.parse(text) as Record<string, unknown> | null;
  } catch {
    return undefined;
  }
  const { epoch, nonce, base, lost } = parsed ?? {};
  if (!isU32(epoch) || !isU32(nonce) || !isU32(base)) return undefined;
  return { epoch, nonce, base, ...(typeof lost === "string" ? { lost } : {}) };
}

function isU32(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0 && (value as number) < 2 ** 32 - 1;
}

export function writeBootEpoch(disk: Disk, path: string, life: StoredBootEpoch): Promise<void> {
  return writeSealed(disk, path, JSON.stringify(life));
}

export function bootEpochPaths({ root }: DataDirectory): { life: string; floors: string } {
  return { life: `${root}/member/epoch`, floors: `${root}/member/floors` };
}
