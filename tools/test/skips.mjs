/** Summarizes skipped tests, and decides which of them a fully equipped machine may skip. */

const LONG_ONLY = /long suite/;
const FILES_SHOWN = 3;

/** `skips` are `{ file, reason }`. Returns one line for each reason. */
export function summarizeSkips(skips, isLong) {
  const files = new Map();
  for (const { file, reason } of skips) {
    const key = LONG_ONLY.test(reason) ? "in the long suite (npm run test:long)" : reason;
    files.set(key, [...(files.get(key) ?? []), file]);
  }
  const expected = [];
  const unexpected = [];
  for (const [reason, list] of files) {
    const names = [...new Set(list)];
    const more = names.length > FILES_SHOWN ? ` and ${names.length - FILES_SHOWN} more` : "";
    const line = `${list.length} skipped: ${reason} [${names.slice(0, FILES_SHOWN).join(", ")}${more}]`;
    const isExpected = !isLong && LONG_ONLY.test(reason);
    (isExpected ? expected : unexpected).push(line);
  }
  return { expected, unexpected };
}
