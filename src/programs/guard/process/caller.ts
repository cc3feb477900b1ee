/**
 * The environment and process state that the command would have inherited if the guard's caller had
 * run it directly. Node changes much of that state at startup, so the launcher first saves it in
 * HOLDFAST_CALLER_* variables. If those are missing, as under plain `node`, the command gets the
 * guard's own environment and limits.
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

/**
 * Recovers the caller's process state and environment. `environ` is the guard's own environment as
 * read from /proc, one byte per character.
 */
export function callerOf(environ: string): { state: CallerState; env: string[] } {
  const own = splitAtNul(environ);
  const recorded = (name: string): string | undefined =>
    own.find((entry) => entry.startsWith(`${PREFIX}${name}=`))?.slice(`${PREFIX}${name}=`.length);
  // The caller's environment is saved as base64 in several variables, since Linux limits each to
  // 128 KiB.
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
 * Returns the exact bytes of the command's arguments, as latin1 strings. In `words`, Node has
 * replaced any bytes that are not UTF-8, so each argument is taken from the raw `cmdline` in /proc
 * if the two match.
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
