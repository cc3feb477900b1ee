/** The commands of the installation guide, for tests that follow it literally. */
import assert from "node:assert/strict";
import { parsePage, sectionOf } from "../../support/harness/pages.ts";
import { ROOT, run, temporaryDirectory } from "../../support/harness/process.ts";

export const START_PAGE = "docs/start/servers.md";

/** The shell commands between a heading and the next one. */
export function commandsOf(heading: string, page = "docs/operating/install.md"): string[] {
  const [section = ""] = sectionOf(page, heading).split(/^#{2,} /m);
  const blocks = parsePage(page, section).blocks.filter(({ language }) => language === "sh");
  assert.ok(blocks.length > 0, `${page} has no commands under "${heading}"`);
  return blocks.map(({ code }) => code);
}

/** Returns the directory that `npm run package` has filled. RELEASE_DIR skips the build. */
export async function buildRelease(...flags: string[]): Promise<string> {
  if (process.env.RELEASE_DIR !== undefined) return process.env.RELEASE_DIR;
  const directory = temporaryDirectory("release");
  const args = ["run", "package", "--", "--output", directory, ...flags];
  const { code, stderr } = await run("npm", args, { cwd: ROOT, deadlineMs: 1_800_000 });
  assert.equal(code, 0, stderr);
  return directory;
}
