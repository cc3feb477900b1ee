/**
 * Rejects arguments that are not valid UTF-8. Node.js silently replaces invalid bytes, so a command
 * would act on a different key than the user gave.
 */
import { isUtf8 } from "node:buffer";
import { readFileSync } from "node:fs";
import { badArgs } from "#cli";
import { IS_LINUX } from "#host";

/** Throws if an argument is not valid UTF-8. Works only on Linux, where /proc has the raw bytes. */
export function checkEncoding(): void {
  if (!IS_LINUX || isUtf8(readFileSync("/proc/self/cmdline"))) return;
  throw badArgs(
    "an argument is not valid UTF-8; give a binary value to `put` on standard input, " +
      'and a binary key to `txn` in quotes, such as "\\xff"',
  );
}
