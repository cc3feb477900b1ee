/** Colors for terminal output. */
import { styled, type TextStyle } from "#base";

export type TokenKind = "key" | "name" | "text" | "number" | "note";
export type Paint = (role: TokenKind, text: string) => string;

const STYLES: Readonly<Record<TokenKind, TextStyle>> = {
  key: "bold",
  name: "cyan",
  text: "green",
  number: "yellow",
  note: "dim",
};

export const plain: Paint = (_, text) => text;
export const colours: Paint = (role, text) => styled(text, STYLES[role]);
