/** ANSI escape sequences. The caller decides whether its output is a terminal. */

const STYLES = { bold: 1, dim: 2, inverse: 7, red: 31, green: 32, yellow: 33, cyan: 36 };
export type TextStyle = keyof typeof STYLES;

export const CLEAR_SCREEN = "\x1b[H\x1b[J";
export const CLEAR_TO_LINE_END = "\x1b[K";

/** Whether a terminal with this environment should get colors (no-color.org). */
export function allowsColors(env: Readonly<Record<string, string | undefined>>): boolean {
  return (env["NO_COLOR"] ?? "") === "" && env["TERM"] !== "dumb";
}

export function styled(text: string, ...styles: readonly TextStyle[]): string {
  if (styles.length === 0) return text;
  return `\x1b[${styles.map((style) => STYLES[style]).join(";")}m${text}\x1b[0m`;
}

/** Erases the `count` lines above the cursor, and moves it to the first of them. */
export function eraseLines(count: number): string {
  return count === 0 ? "" : `\x1b[${count}A\x1b[J`;
}
