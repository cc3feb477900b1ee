/** Shows bytes as text if they are printable, otherwise as a hex dump. */

const DUMP_BYTES_MAX = 4096;
const LINE_BYTES = 16;

/** Decodes UTF-8. Undefined if it is invalid or has control characters other than whitespace. */
export function readableText(bytes: Uint8Array): string | undefined {
  let text: string;
  try {
    text = new TextDecoder("utf8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return undefined;
  }
  return /[\p{Cc}\p{Cs}\u2028\u2029\u202a-\u202e\u2066-\u2069]/u.test(
    text.replace(/[\t\n]|\r\n/g, ""),
  )
    ? undefined
    : text;
}

/**
 * Formats the first `bytesMax` bytes as a hex dump. Each line has an offset and sixteen bytes, in
 * hex and in ASCII.
 */
export function hexDump(bytes: Uint8Array, bytesMax = DUMP_BYTES_MAX): string {
  const lines: string[] = [];
  const hi = Math.min(bytes.length, bytesMax);
  for (let at = 0; at < hi; at += LINE_BYTES) {
    const part = Buffer.from(bytes.subarray(at, Math.min(at + LINE_BYTES, hi)));
    const hex = part
      .toString("hex")
      .replace(/../g, "$& ")
      .padEnd(LINE_BYTES * 3);
    const letters = part.toString("latin1").replace(/[^ -~]/g, ".");
    lines.push(`${at.toString(16).padStart(8, "0")}  ${hex} ${letters}`);
  }
  if (bytes.length > hi) lines.push(`... and ${bytes.length - hi} bytes more`);
  return lines.join("\n");
}
