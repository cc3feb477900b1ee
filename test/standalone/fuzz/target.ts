/** What each file in targets/ exports. */
import { readdirSync } from "node:fs";
import { join } from "node:path";

export interface Target {
  /** The prefixes of the source files whose coverage guides the fuzzer. */
  readonly SOURCES: readonly string[];
  /** Valid inputs, from which the fuzzer starts. */
  seeds(): Buffer[] | Promise<Buffer[]>;
  /** Returns true if the input was accepted, and false if it was refused as documented. */
  fuzz(input: Buffer): boolean | Promise<boolean>;
}

const DIRECTORY = join(import.meta.dirname, "targets");
export const TARGET_NAMES = readdirSync(DIRECTORY).map((file) => file.replace(/\.ts$/, ""));

export const pathOfTarget = (name: string): string => join(DIRECTORY, `${name}.ts`);
export const loadTarget = (name: string): Promise<Target> => import(pathOfTarget(name));

/** Returns false if the error is of one of the classes, and throws it otherwise. */
export function refused(error: unknown, ...classes: (new (...args: never[]) => Error)[]): false {
  if (classes.some((one) => error instanceof one)) return false;
  throw error;
}

/** Puts the byte in front with which a target chooses what to do with the rest. */
export function withChoice(choice: number, ...parts: Uint8Array[]): Buffer {
  return Buffer.concat([Buffer.of(choice), ...parts]);
}

/** Splits the bytes as a socket might. Each chunk is a copy. */
export function* chunksOf(bytes: Buffer, chunkBytes: number): Generator<Buffer> {
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    yield Buffer.from(bytes.subarray(at, at + chunkBytes));
  }
}
