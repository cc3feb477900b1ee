import { printable } from "./printable.ts";

/** Quotes `word`, if needed, so that a POSIX shell reads it as one word. */
export function shellWord(word: string): string {
  return /^[\w/.:=@+,-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

/**
 * Formats arguments as a command line that a user can paste into a shell. A word with a control
 * character or a backtick is escaped as `$'...'`, because messages use backticks to delimit
 * commands.
 */
export function shellLine(...words: readonly string[]): string {
  const isPlain = (word: string): boolean => printable(word) === word && !word.includes("`");
  return words.map((word) => (isPlain(word) ? shellWord(word) : escapedWord(word))).join(" ");
}

function escapedWord(word: string): string {
  const octal = (byte: string): string => `\\${byte.charCodeAt(0).toString(8).padStart(3, "0")}`;
  const bytes = Buffer.from(word).toString("latin1");
  return `$'${bytes.replace(/[^\w/.:=-]/g, octal)}'`;
}

/** Formats a `holdfast ctl` command line. `verb` is the subcommand, such as "member remove". */
export function ctlLine(verb: string, operands: readonly string[], ...flags: string[]): string {
  const isLikeFlag = operands.some((operand) => operand.startsWith("-"));
  const words = isLikeFlag ? [...flags, "--", ...operands] : [...operands, ...flags];
  return shellLine("holdfast", "ctl", ...verb.split(" "), ...words);
}
