/** `npm run reference`: rewrites the generated region of each page in docs/reference/. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { commands } from "./commands.ts";
import { errors } from "./errors.ts";
import { findings } from "./findings.ts";
import { flags } from "./flags.ts";
import { metrics } from "./metrics.ts";
import { read, ROOT } from "./source.ts";

const START = "<!-- Generated from the code by `npm run reference`. Do not edit. -->";
const END = "<!-- End of the generated region. -->";
/** Each returns the Markdown blocks of the page with its name. */
const GENERATORS = { commands, errors, findings, flags, metrics };

/** The text that each page should have, by its path from the root. */
export async function referencePages(): Promise<Map<string, string>> {
  const pages = new Map<string, string>();
  for (const [name, generate] of Object.entries(GENERATORS)) {
    const path = `docs/reference/${name}.md`;
    const text = read(path);
    const [start, end] = [text.indexOf(START), text.indexOf(END)];
    if (start < 0 || end < start) throw new Error(`${path} needs the lines ${START} and ${END}`);
    const blocks = (await generate()).filter((block) => block !== "");
    pages.set(path, [text.slice(0, start) + START, ...blocks, text.slice(end)].join("\n\n"));
  }
  return pages;
}

if (import.meta.main) {
  for (const [path, text] of await referencePages()) writeFileSync(join(ROOT, path), text);
}
