/** The lines that differ between two texts, with the words that differ marked. */
import { diffLines, diffWordsWithSpace } from "diff";
import { useMemo } from "preact/hooks";

const CONTEXT_LINES = 3;
const EDITS_MAX = 2_000;
const WORD_EDITS_MAX = 200;

/** Marks the words of `text`, whose lines begin with a sign, that `other` lacks. */
function Words({ text, other }: { text: string; other: string }) {
  const parts = useMemo(() => {
    const signed = other.slice(0, -1).replace(/^/gm, text.slice(0, 2));
    return diffWordsWithSpace(signed, text, { maxEditLength: WORD_EDITS_MAX });
  }, [text, other]);
  const own = parts?.filter(({ removed }) => !removed);
  return <>{own?.map(({ added, value }) => (added ? <mark>{value}</mark> : value)) ?? text}</>;
}

export function Diff({ before, after }: { before: string; after: string }) {
  const changes = useMemo(() => {
    const ended = (text: string) => (text === "" ? "" : `${text}\n`);
    return diffLines(ended(before), ended(after), { maxEditLength: EDITS_MAX });
  }, [before, after]);
  if (before === after) return <p class="muted">No difference in the text shown.</p>;
  if (changes === undefined) return <p class="muted">Too many lines differ to show them.</p>;
  return (
    <pre class="diff" tabIndex={0}>
      {changes.map(({ added, removed, value }, at) => {
        const lines = value.slice(0, -1).split("\n");
        const marked = (mark: string) => lines.map((line) => `${mark} ${line}`).join("\n");
        if (added || removed) {
          const other = changes[added ? at - 1 : at + 1];
          const isReplacement = other !== undefined && (added ? other.removed : other.added);
          const text = marked(added ? "+" : "-");
          const words = isReplacement ? <Words text={text} other={other.value} /> : text;
          return added ? <ins>{words}</ins> : <del>{words}</del>;
        }
        const hidden = lines.length - 2 * CONTEXT_LINES;
        if (hidden > 1) lines.splice(CONTEXT_LINES, hidden, `… ${hidden} unchanged lines`);
        return <span>{marked(" ")}</span>;
      })}
    </pre>
  );
}
