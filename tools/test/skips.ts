/** Summarizes skipped tests, and decides which of them a fully equipped machine may skip. */

const LONG_ONLY = /long suite/;
const FILES_SHOWN = 3;

export interface Skip {
  readonly file: string;
  readonly reason: string;
}

/** Returns one line for each reason. */
export function summarizeSkips(
  skips: readonly Skip[],
  isLong: boolean,
): { expected: string[]; unexpected: string[] } {
  const byReason = Map.groupBy(skips, ({ reason }) =>
    LONG_ONLY.test(reason) ? "in the long suite (npm run test:long)" : reason,
  );
  const expected: string[] = [];
  const unexpected: string[] = [];
  for (const [reason, list] of byReason) {
    const names = [...new Set(list.map(({ file }) => file))];
    const more = names.length > FILES_SHOWN ? ` and ${names.length - FILES_SHOWN} more` : "";
    const line = `${list.length} skipped: ${reason} [${names.slice(0, FILES_SHOWN).join(", ")}${more}]`;
    const isExpected = !isLong && LONG_ONLY.test(reason);
    (isExpected ? expected : unexpected).push(line);
  }
  return { expected, unexpected };
}
