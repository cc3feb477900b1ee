import { type InspectColor, styleText } from "node:util";

export type TextStyle = InspectColor;

/** Adds colors and styles. The caller decides whether its output is a terminal. */
export function styled(text: string, ...styles: TextStyle[]): string {
  return styleText(styles, text, { validateStream: false });
}
