/**
 * Checks the installed version of lmdb-js. It must match exactly, because the backend uses that
 * release's private interfaces. To upgrade it, check each item below against the new release's
 * source. Then run `npm run test:long -- backend power-loss store-faults` as root.
 *
 * - lmdb-transaction.ts: the instructions and flags of the native write thread, and that a refused
 *   put aborts its transaction. `nativeAddon`'s `getBufferAddress`, `write` and `lmdbError`;
 *   `env`'s `address`, `info` and `startWriting`; `db.dbi`. That `transactionSync` without flags
 *   joins that transaction, and the error text of a failed write.
 * - lmdb-env.ts: the options `noReadAhead` and `permissionsMode`, the fields of `getStats`, the
 *   transaction argument of `getBinaryFast`, the reused read buffer, and the NUL after a table's
 *   name.
 * - commit-record.ts: `db.stat`, also within that transaction.
 * - open-file.ts: that `close` is synchronous while no transaction runs.
 * - page-layout.ts, page-check.ts: the formats of pages and of the free list.
 * - lock-table.ts: that the table of readers is one mapping of the lock file, which all
 *   threads share.
 * - map-space.ts: the steps in which the memory map grows.
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { getAsset, isSea } from "node:sea";
import { BackendFailed } from "./errors.ts";

const VERSION = "3.5.12";

/** Read now, since root may become a user who cannot reach the file before it opens a store. */
const INSTALLED = installedVersion();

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
export function checkLmdbVersion(found: string = INSTALLED): void {
  if (found === VERSION) return;
  throw new BackendFailed(
    `the package lmdb ${found} is installed, and any version other than ${VERSION} could ` +
      "corrupt the store; remove the override of its version, and install Holdfast again",
    "ENOTSUP",
  );
}
