/**
 * Checks the installed version of lmdb-js. It must match exactly, because the backend uses that
 * release's private interfaces (docs/internals/runtime.md).
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { getAsset, isSea } from "node:sea";
import { BackendFailed } from "./errors.ts";

const VERSION = "3.5.12";

let installed: string | undefined;

function installedVersion(): string {
  const require = createRequire(import.meta.url);
  // Read lmdb-js's version from its package.json, by path. The package exports only dist/index.cjs,
  // whose `version` is that of the C library.
  const manifest = isSea()
    ? getAsset("lmdb/package.json", "utf8")
    : readFileSync(join(require.resolve("lmdb"), "../../package.json"), "utf8");
  return (JSON.parse(manifest) as { version: string }).version;
}

/** Throws BackendFailed unless exactly the supported version of lmdb-js is installed. */
export function checkLmdbVersion(found: string = (installed ??= installedVersion())): void {
  if (found === VERSION) return;
  throw new BackendFailed(
    `the package lmdb ${found} is installed, and any version other than ${VERSION} could ` +
      "corrupt the store; remove the override of its version, and install Holdfast again",
    "ENOTSUP",
  );
}
