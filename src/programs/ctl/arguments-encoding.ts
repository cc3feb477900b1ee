/** Node.js replaces the bytes of an argument that are not UTF-8, which names another key. */
import { isUtf8 } from "node:buffer";
import { readFileSync } from "node:fs";
import { badArgs } from "#cli";
import { IS_LINUX } from "#host";

/** Throws if an argument was changed. Only Linux shows the bytes that were given. */
export function checkEncoding(): void {
  if (!IS_LINUX || isUtf8(readFileSync("/proc/self/cmdline"))) return;
  throw badArgs(
    "an argument is not valid UTF-8; give a binary value to `put` on standard input, " +
      'and a binary key to `txn` in quotes, such as "\\xff"',
  );
}
