/** The files that the browser loads, as tools/build/setup.mjs bundles them from browser/. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { getAsset, isSea } from "node:sea";
import { fileURLToPath } from "node:url";
import { RequestRefused } from "./request.ts";

const DIRECTORY = join(
  fileURLToPath(import.meta.resolve("holdfast/package.json")),
  "..",
  "dist",
  "console-assets",
);

const FILES: ReadonlyMap<string, string> = new Map([
  ["/main.js", "text/javascript; charset=utf-8"],
  ["/main.css", "text/css; charset=utf-8"],
  ["/icon.svg", "image/svg+xml"],
]);

/** The file for a URL path. Unknown paths get index.html, whose script does the routing. */
export async function assetAt(path: string): Promise<{ type: string; body: Buffer }> {
  const type = FILES.get(path);
  const file = type === undefined ? "index.html" : path.slice(1);
  try {
    const body = isSea() ? Buffer.from(getAsset(file)) : await readFile(join(DIRECTORY, file));
    return { type: type ?? "text/html; charset=utf-8", body };
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new RequestRefused(
      "unavailable",
      `The console's files cannot be read (${code}). Run npm run build.`,
    );
  }
}
