/**
 * What the command would have inherited from the guard's caller. Node changes much of it when it
 * starts, so the launcher records it first, in variables named HOLDFAST_CALLER_*. Without them,
 * as under plain `node`, the command gets the guard's own environment and limits.
 */

/** Process state of the guard's caller that the command must inherit. Passed on as JSON. */
export interface CallerState {
  /** Signal sets in hex, as in /proc/PID/status. */
  readonly blockedSignals: string;
  readonly ignoredSignals: string;
  readonly descriptors: readonly number[];
  /** The soft RLIMIT_NOFILE. */
  readonly openFilesLimit: number | undefined;
}

const PREFIX = "HOLDFAST_CALLER_";

/** `environ` holds the guard's own variables as /proc has them, one byte per character. */
export function callerOf(environ: string): { state: CallerState; env: string[] } {
  const own = splitAtNul(environ);
  const recorded = (name: string): string | undefined =>
    own.find((entry) => entry.startsWith(`${PREFIX}${name}=`))?.slice(`${PREFIX}${name}=`.length);
  // Base64, in chunks, because Linux limits one variable to 128 KiB.
  const chunks: string[] = [];
  for (
    let chunk = recorded("ENV_0");
    chunk !== undefined;
    chunk = recorded(`ENV_${chunks.length}`)
  ) {
    chunks.push(chunk);
  }
  const limit = Number(recorded("FILES"));
  return {
    state: {
      blockedSignals: recorded("BLOCKED") || "0",
      ignoredSignals: recorded("IGNORED") || "0",
      descriptors: (recorded("FDS") ?? "0 1 2").match(/\d+/g)?.map(Number) ?? [],
      openFilesLimit: limit > 0 ? limit : undefined,
    },
    env:
      chunks.length > 0
        ? splitAtNul(Buffer.from(chunks.join(""), "base64").toString("latin1"))
        : own.filter((entry) => !entry.startsWith(PREFIX)),
  };
}

/**
 * The command's arguments as latin1 byte strings. Node has replaced bytes that are not UTF-8 in
 * `words`, so each is taken from the end of `cmdline` (from /proc) if it matches there.
 */
export function exactWords(words: readonly string[], cmdline: string): string[] {
  const given = splitAtNul(cmdline).slice(-words.length);
  return words.map((word, at) => {
    const exact = given[at] ?? "";
    const isSame = Buffer.from(exact, "latin1").toString() === word;
    return isSame ? exact : Buffer.from(word).toString("latin1");
  });
}

function splitAtNul(text: string): string[] {
  return text.split("\0").slice(0, -1);
}
