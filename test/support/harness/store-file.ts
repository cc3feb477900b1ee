/** Helpers to locate a member's store file and to corrupt it. */
import assert from "node:assert/strict";
import { closeSync, openSync, readdirSync, readFileSync, readSync, writeSync } from "node:fs";
import { join } from "node:path";

/** The store's file in its directory. */
export function storeFileIn(directory: string): string {
  const name = readdirSync(directory).find((file) => file.endsWith(".mdb"));
  assert.ok(name !== undefined, `no store in ${directory}`);
  return join(directory, name);
}

/** The store file of the member that keeps its data in `dataDirectory`. */
export function storeFileOf({ dataDirectory }: { readonly dataDirectory: string }): string {
  return storeFileIn(join(dataDirectory, "member", "store"));
}

/** Flips a bit in place, so that a process that has the file open sees it at once. */
export function flipBit(path: string, at: number, bit: number): void {
  const file = openSync(path, "r+");
  const byte = Buffer.alloc(1);
  readSync(file, byte, 0, 1, at);
  byte[0] = (byte[0] as number) ^ (1 << bit);
  writeSync(file, byte, 0, 1, at);
  closeSync(file);
}

/** Flips a bit of every occurrence of `text` in the file. */
export function flipEach(path: string, text: string | Buffer): void {
  const bytes = readFileSync(path);
  for (let at = bytes.indexOf(text); at >= 0; at = bytes.indexOf(text, at + 1)) {
    flipBit(path, at, 0);
  }
}
