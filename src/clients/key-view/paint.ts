/** Colors for terminal output. */
import { type InspectColor, styleText } from "node:util";

export type TokenKind = "key" | "name" | "text" | "number" | "note";
export type Paint = (role: TokenKind, text: string) => string;

const STYLES: Readonly<Record<TokenKind, InspectColor>> = {
  key: "bold",
  name: "cyan",
  text: "green",
  number: "yellow",
  note: "dim",
};

export const plain: Paint = (_, text) => text;
export const colours: Paint = (role, text) =>
  styleText(STYLES[role], text, { validateStream: false });
