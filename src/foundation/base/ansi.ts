/** ANSI escape sequences. The caller decides whether its output is a terminal. */

export const CLEAR_SCREEN = "\x1b[H\x1b[J";
export const CLEAR_TO_LINE_END = "\x1b[K";

/** Whether a terminal with this environment should get colors (no-color.org). */
export function allowsColors(env: Readonly<Record<string, string | undefined>>): boolean {
  return (env["NO_COLOR"] ?? "") === "" && env["TERM"] !== "dumb";
}

/** Erases the `count` lines above the cursor, and moves it to the first of them. */
export function eraseLines(count: number): string {
  return count === 0 ? "" : `\x1b[${count}A\x1b[J`;
}
