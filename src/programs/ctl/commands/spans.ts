/** The key range of `get` and `del`, from their arguments and flags. */
import type { KeySpan } from "#client";
import { badArgs, type Flags } from "#cli";

/** Rejects `--prefix` together with `--from-key`. */
export function checkSpanFlags(flags: Flags): void {
  if (flags.on("prefix") && flags.on("from-key")) {
    throw badArgs("`--prefix` and `--from-key` cannot be set at the same time, choose one");
  }
}

export function spanOf(args: readonly string[], flags: Flags): KeySpan {
  const rangeEnd = args[1];
  const isWide = flags.on("prefix") || flags.on("from-key");
  if (rangeEnd !== undefined && isWide) {
    throw badArgs(
      "too many arguments, only accept one argument when `--prefix` or `--from-key` is set",
    );
  }
  return { rangeEnd, prefix: flags.on("prefix"), fromKey: flags.on("from-key") };
}
