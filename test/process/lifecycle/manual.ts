/** The operator's commands, as the pages in docs/operating/ print them. */
import assert from "node:assert/strict";
import { parsePage, sectionOf } from "../../support/harness/pages.ts";

/** What the operator types in place of a page's examples. */
type Replacements = Readonly<Record<string, string>>;

function replaced(text: string, replacements: Replacements): string {
  const examples = Object.keys(replacements);
  for (const example of examples) assert.ok(text.includes(example), `no "${example}" in: ${text}`);
  if (examples.length === 0) return text;
  const anyExample = new RegExp(examples.map(RegExp.escape).join("|"), "g");
  return text.replace(anyExample, (example) => replacements[example]!);
}

/** The commands under a heading, which is given as "page.md: Heading". */
function commandsOf(section: string): string[] {
  const [page = "", heading = ""] = section.split(": ");
  // A block in a numbered list is indented.
  const text = sectionOf(`docs/operating/${page}`, heading).replaceAll(/^ +/gm, "");
  return parsePage(page, text)
    .blocks.filter(({ language }) => language === "sh")
    .map(({ code }) => code)
    .join("")
    .replaceAll(/ *\\\n */g, " ")
    .replaceAll(/ +# .*/g, "")
    .split("\n");
}

/** The section's first command that contains `words`. */
export function command(section: string, words: string, replacements: Replacements = {}): string {
  const found = commandsOf(section).find((line) => line.includes(words));
  assert.ok(found !== undefined, `"${section}" has no command with "${words}"`);
  return replaced(found, replacements);
}
