/** Keeps lists of any length in bounded memory, by moving them to a temporary file. */
import { closeSync, mkdtempSync, openSync, readSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { deserialize, serialize } from "node:v8";
import { assert, errorText, type Key } from "#base";
import { UndoRefused } from "./types.ts";

const BLOCK_BYTES = 128 * 1024;
const MEMORY_BYTES = 4 * 1024 * 1024;
/** The approximate memory size of an item, excluding its key and value. */
const ITEM_OVERHEAD_BYTES = 200;

export interface Item {
  readonly key: Key;
  readonly value?: Buffer;
}

type Block = Buffer | { readonly offset: number; readonly length: number };

export function bytesOfItem({ key, value }: Item): number {
  return key.length + (value?.length ?? 0) + ITEM_OVERHEAD_BYTES;
}

export class Spool {
  #memoryBytes: number;
  #file: number | undefined;
  #fileBytes = 0;

  /** The first `memoryBytes` of data stay in memory. Only the rest goes to a temporary file. */
  constructor(memoryBytes = MEMORY_BYTES) {
    this.#memoryBytes = memoryBytes;
  }

  /** Returns a list of the items that can be iterated any number of times, until `close`. */
  async store<T extends Item>(
    items: AsyncIterable<T> | Iterable<T>,
    bytesOf: (item: T) => number = bytesOfItem,
  ): Promise<Iterable<T>> {
    const blocks: Block[] = [];
    let pending: T[] = [];
    let bytes = 0;
    for await (const item of items) {
      pending.push(item);
      bytes += bytesOf(item);
      if (bytes < BLOCK_BYTES) continue;
      blocks.push(this.#keep(serialize(pending)));
      pending = [];
      bytes = 0;
    }
    blocks.push(this.#keep(serialize(pending)));
    return { [Symbol.iterator]: () => this.#items<T>(blocks) };
  }

  close(): void {
    if (this.#file !== undefined) closeSync(this.#file);
    this.#file = undefined;
  }

  *#items<T>(blocks: readonly Block[]): Generator<T> {
    for (const block of blocks) yield* deserialize(this.#load(block)) as T[];
  }

  #keep(bytes: Buffer): Block {
    this.#memoryBytes -= bytes.length;
    if (this.#memoryBytes >= 0) return bytes;
    try {
      this.#file ??= openNameless();
      writeFileSync(this.#file, bytes);
    } catch (error) {
      throw new UndoRefused(
        `cannot write a temporary file in ${tmpdir()}: ${errorText(error)}; set TMPDIR to a ` +
          "directory with space for the keys",
      );
    }
    this.#fileBytes += bytes.length;
    return { offset: this.#fileBytes - bytes.length, length: bytes.length };
  }

  #load(block: Block): Buffer {
    if (Buffer.isBuffer(block)) return block;
    assert(this.#file !== undefined, "the spool is open");
    const bytes = Buffer.allocUnsafe(block.length);
    const length = readSync(this.#file, bytes, 0, block.length, block.offset);
    assert(length === block.length, "a block is read whole");
    return bytes;
  }
}

/**
 * Opens a temporary file and unlinks it at once, so that no values are left behind even if the
 * process crashes.
 */
function openNameless(): number {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-undo-"));
  try {
    return openSync(join(directory, "spool"), "wx+", 0o600);
  } finally {
    rmSync(directory, { recursive: true });
  }
}
