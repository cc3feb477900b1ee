/** The lines that differ between two texts. */
import { diffLines } from "diff";
import { useMemo } from "preact/hooks";

const CONTEXT_LINES = 3;
const EDITS_MAX = 2_000;

export function Diff({ before, after }: { before: string; after: string }) {
  const changes = useMemo(() => {
    const ended = (text: string) => (text === "" ? "" : `${text}\n`);
    return diffLines(ended(before), ended(after), { maxEditLength: EDITS_MAX });
  }, [before, after]);
  if (before === after) return <p class="muted">No difference in the text shown.</p>;
  if (changes === undefined) return <p class="muted">Too many lines differ to show them.</p>;
  return (
    <pre class="diff" tabIndex={0}>
      {changes.map(({ added, removed, value }) => {
        const lines = value.slice(0, -1).split("\n");
        const marked = (mark: string) => lines.map((line) => `${mark} ${line}`).join("\n");
        if (added) return <ins>{marked("+")}</ins>;
        if (removed) return <del>{marked("-")}</del>;
        const hidden = lines.length - 2 * CONTEXT_LINES;
        if (hidden > 1) lines.splice(CONTEXT_LINES, hidden, `… ${hidden} unchanged lines`);
        return <span>{marked(" ")}</span>;
      })}
    </pre>
  );
}
