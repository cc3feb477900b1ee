/** Formats keys, numbers and times for display. */
import type { Key } from "../api.ts";

const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

function hexEscape(byte: string): string {
  return `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`;
}

/**
 * Formats a key for display. Bytes that are not UTF-8, and characters that are invisible or reorder
 * text, are written as `\xNN`.
 */
export function keyText(key: Key): string {
  try {
    const text = UTF8.decode(Uint8Array.from(key, (byte) => byte.charCodeAt(0)));
    return text.replace(/[\p{C}\p{Zl}\p{Zp}]|\\(?=x)/gu, (one) => {
      return utf8Of(one).replace(/./gs, hexEscape);
    });
  } catch {
    return key.replace(/[^ -~]|\\(?=x)/g, hexEscape);
  }
}

/** The inverse of keyText. */
export function keyOf(text: string): Key {
  return utf8Of(text).replace(/\\x([0-9a-f]{2})/gi, (_, hex: string) => {
    return String.fromCharCode(Number.parseInt(hex, 16));
  });
}

function utf8Of(text: string): Key {
  return Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join("");
}

export function directoryOf(key: Key): Key {
  return key.slice(0, key.lastIndexOf("/") + 1);
}

export function numberText(value: number | undefined): string {
  return value?.toLocaleString("en-US") ?? "–";
}

export function plural(count: number, noun: string): string {
  return `${numberText(count)} ${noun}${count === 1 ? "" : "s"}`;
}

export function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

export function durationText(seconds: number): string {
  if (seconds < 120) return `${Math.max(0, Math.round(seconds))} s`;
  if (seconds < 7_200) return `${Math.round(seconds / 60)} min`;
  if (seconds < 172_800) return `${Math.round(seconds / 3_600)} h`;
  return `${Math.round(seconds / 86_400)} days`;
}

export function clockText(timeMs: number): string {
  return new Date(timeMs).toLocaleTimeString(undefined, { timeStyle: "medium" });
}

export function timeText(time: number | string): string {
  return new Date(time).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "medium" });
}
