/** Reads source files and their doc comments. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { wrap } from "./markdown.ts";

export const ROOT = join(import.meta.dirname, "../../..");

export function read(path: string): string {
  return readFileSync(join(ROOT, path), "utf8");
}

/** The contents of the files that match a glob pattern, except for tests and benchmarks. */
export function sources(pattern: string): string[] {
  return globSync(pattern, { cwd: ROOT })
    .filter((path) => !/\.(test|bench|child)\.ts$/.test(path))
    .toSorted()
    .map(read);
}

/**
 * The first paragraph of the doc comment above the line that contains the offset `at`. The comment
 * is Markdown, and its links start at the root of the repository. Throws if there is no comment.
 */
export function description(name: string, source: string, at: number): string {
  const before = source.slice(0, source.lastIndexOf("\n", at));
  if (!before.endsWith("*/")) throw new Error(`${name} needs a doc comment for the reference`);
  const [paragraph = ""] = before.slice(before.lastIndexOf("/**") + 3, -2).split(/\n *\*\n/);
  return wrap(paragraph.replaceAll(/\n *\*/g, "").replaceAll("](docs/", "](../"));
}
