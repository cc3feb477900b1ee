/** The etcd versions that Holdfast's server and tools can emulate. */
import { getAsset, isSea } from "node:sea";

/** For each minor version of etcd, the newest patch release that Holdfast was compared with. */
const PATCH_OF: Readonly<Record<number, number>> = { 4: 23, 5: 26, 6: 11, 7: 1, 8: 0 };

/**
 * The etcd version that a single executable was built for; undefined in other builds. It is fixed
 * at build time, because installers check for an exact version.
 */
const PACKAGED = isSea() ? getAsset("etcd-version", "utf8") : undefined;

export const MINOR_VERSIONS: readonly number[] = Object.keys(PATCH_OF).map(Number);
export const MINOR_VERSION_DEFAULT: number = Number(PACKAGED?.split(".")[1] ?? 7);

/**
 * The default compatibility version of a single executable; empty for other builds. As with etcd,
 * the installed executable decides the version, whichever version wrote the data.
 */
export const COMPAT_DEFAULT: string = PACKAGED === undefined ? "" : `3.${MINOR_VERSION_DEFAULT}`;

/** The full etcd version for a minor version, such as "3.7.1" for 7. */
export function etcdVersionOf(minor: number): string {
  if (PACKAGED !== undefined && minor === MINOR_VERSION_DEFAULT) return PACKAGED;
  return `3.${minor}.${PATCH_OF[minor] ?? 0}`;
}
