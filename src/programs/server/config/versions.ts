/** Holdfast's own version, and the etcd versions that it can respond as (`--compat`). */
import { createRequire } from "node:module";
import { etcdVersionOf, MINOR_VERSION_DEFAULT, MINOR_VERSIONS } from "#host/etcd-version";
import { ConfigError } from "./config-error.ts";

/** Read from package.json, which is found by package name so that both src/ and dist/ work. */
export const HOLDFAST_VERSION: string = (
  createRequire(import.meta.url)("holdfast/package.json") as { version: string }
).version;

export { etcdVersionOf as serverVersionOf, MINOR_VERSION_DEFAULT, MINOR_VERSIONS };

/** Returns the minor version Y of `--compat 3.Y`. Throws ConfigError for an unknown version. */
export function minorVersionOf(name: string | undefined): number {
  if (name === undefined || name === "") return MINOR_VERSION_DEFAULT;
  const minor = /^3\.(\d)$/.exec(name)?.[1];
  if (minor === undefined || !MINOR_VERSIONS.includes(Number(minor))) {
    const known = MINOR_VERSIONS.map((known) => `3.${known}`).join(", ");
    throw new ConfigError(`--compat "${name}" is not supported: choose one of ${known}`);
  }
  return Number(minor);
}
