/** The commands of the installation guide, for tests that follow it literally. */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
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

/**
 * Returns the directory that `npm run package` has filled, which callers must not change.
 * RELEASE_DIR skips the build. With SHARED_RELEASE_DIR, the first caller builds all files there,
 * and the others wait for it.
 */
export async function buildRelease(...flags: string[]): Promise<string> {
  if (process.env.RELEASE_DIR !== undefined) return process.env.RELEASE_DIR;
  const shared = process.env.SHARED_RELEASE_DIR;
  const directory = shared ?? temporaryDirectory("release");
  mkdirSync(directory, { recursive: true });
  const script = '[ -f "$0/SHA256SUMS" ] || npm run package -- --output "$0" "$@"';
  const args = [directory, "sh", "-c", script, directory, ...(shared === undefined ? flags : [])];
  const { code, stderr } = await run("flock", args, { cwd: ROOT, deadlineMs: 1_800_000 });
  assert.equal(code, 0, stderr);
  return directory;
}
