/** The Markdown pages of the repository, parsed as far as the documentation tests need. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./process.ts";

export interface CodeBlock {
  readonly language: string;
  readonly code: string;
  /** What follows `test` in a `<!-- test ... -->` line above the block; undefined without one. */
  readonly marker: string | undefined;
}

export interface Page {
  /** From the root of the repository. */
  readonly path: string;
  readonly text: string;
  /** The text without code blocks. */
  readonly prose: string;
  readonly blocks: readonly CodeBlock[];
}

const CODE_BLOCK = /^(?:<!-- test(.*) -->\n)?```(\w*)\n([^]*?)^```$/gm;

export function parsePage(path: string, text: string): Page {
  const blocks = [...text.matchAll(CODE_BLOCK)].map(([, marker, language = "", code = ""]) => ({
    language,
    code,
    marker,
  }));
  return { path, text, prose: text.replace(CODE_BLOCK, ""), blocks };
}

export function readPages(): Page[] {
  return globSync(["*.md", "{docs,bench,deploy,examples,src,test}/**/*.md"], { cwd: ROOT })
    .toSorted()
    .map((path) => parsePage(path, readFileSync(join(ROOT, path), "utf8")));
}

/** The programs in examples/. */
export function readExamples(): { path: string; code: string }[] {
  return globSync("examples/*.ts", { cwd: ROOT })
    .toSorted()
    .map((path) => ({ path, code: readFileSync(join(ROOT, path), "utf8") }));
}

/** Targets of the links that stay within the repository. */
export function linksOf(page: Page): string[] {
  const links = page.prose.replace(/`[^`\n]*`/g, "").matchAll(/\]\(([^)\s]+)\)/g);
  return [...links].map(([, target = ""]) => target).filter((target) => !/^https?:/.test(target));
}

/** The anchors that GitHub makes of the headings. */
export function anchorsOf(page: Page): string[] {
  return [...page.prose.matchAll(/^#+ (.*)$/gm)].map(([, heading = ""]) =>
    heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, "")
      .replaceAll(" ", "-"),
  );
}

/** The text under a heading, with its subsections. The page must have that heading once. */
export function sectionOf(path: string, heading: string): string {
  const text = readFileSync(join(ROOT, path), "utf8");
  // A shell comment is no heading.
  const masked = text.replace(CODE_BLOCK, (block) => " ".repeat(block.length));
  const headings = [...masked.matchAll(/^(#+) (.*)\n/gm)];
  const found = headings.filter(([, , title]) => title === heading);
  if (found.length !== 1) throw new Error(`${path} has ${found.length} headings "${heading}"`);
  const [start] = found;
  const end = headings.find(
    (next) => next.index > start.index && next[1].length <= start[1].length,
  );
  return text.slice(start.index + start[0].length, end?.index);
}

/** The shell commands under a heading of a page, as one script. */
export function commandsUnder(path: string, heading: string): string {
  const { blocks } = parsePage(path, sectionOf(path, heading));
  const commands = blocks.filter(({ language }) => language === "sh");
  if (commands.length === 0) throw new Error(`${path} has no commands under "${heading}"`);
  return commands.map(({ code }) => code).join("");
}
