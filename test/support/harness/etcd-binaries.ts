/**
 * The etcd releases that tests and benchmarks compare Holdfast with.
 *
 * 3.5 to 3.8 are built from the Go modules in test/etcd/ by `npm run build:etcd`, into a cache
 * directory that all checkouts on a machine share. 3.4 is Debian's package.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { CACHE } from "./cache.ts";

/** The release series that have a Go module in test/etcd/. */
export const BUILT_SERIES = ["3.5", "3.6", "3.7", "3.8"] as const;
export type BuiltSeries = (typeof BUILT_SERIES)[number];
export type EtcdSeries = "3.4" | BuiltSeries;

/** The release that Holdfast responds as without --compat. */
export const DEFAULT_SERIES = "3.7";

/** The release that the differential tests compare with, unless a test names one. */
export const COMPARED_SERIES: EtcdSeries = seriesFromEnvironment();

function seriesFromEnvironment(): EtcdSeries {
  const wanted = process.env.COMPARE_WITH || DEFAULT_SERIES;
  const series = (["3.4", ...BUILT_SERIES] as const).find((known) => known === wanted);
  if (series === undefined) throw new RangeError(`COMPARE_WITH="${wanted}" is not 3.4 to 3.8`);
  return series;
}

export interface EtcdBinaries {
  readonly series: EtcdSeries;
  /** Absolute paths. The files exist unless `skip` is set. */
  readonly etcd: string;
  readonly etcdctl: string;
  /** 3.4 has no etcdutl; its etcdctl has the offline commands. */
  readonly etcdutl: string;
  /** Why the release is unavailable, or false. Pass it as the `skip` option of a test. */
  readonly skip: string | false;
}

export function goModuleDirectory(series: BuiltSeries): string {
  return fileURLToPath(new URL(`../../etcd/${series}`, import.meta.url));
}

/** The exact version that the Go module of a series pins, such as "3.7.5". */
export function pinnedVersion(series: BuiltSeries): string {
  const path = join(goModuleDirectory(series), "go.mod");
  const version = /etcd\/server\/v3 v(\S+)/.exec(readFileSync(path, "utf8"))?.[1];
  if (version === undefined) throw new Error(`${path} does not require etcd's server module`);
  return version;
}

/** The cache directory for the binaries of an etcd release series. It may not exist yet. */
export function binaryDirectory(series: BuiltSeries): string {
  return join(CACHE, "etcd", pinnedVersion(series));
}

export function etcdBinaries(series: EtcdSeries = COMPARED_SERIES): EtcdBinaries {
  const directory = series === "3.4" ? "/usr/bin" : binaryDirectory(series);
  const etcd = join(directory, "etcd");
  const etcdctl = join(directory, "etcdctl");
  const etcdutl = series === "3.4" ? etcdctl : join(directory, "etcdutl");
  const remedy =
    series === "3.4"
      ? "install Debian's etcd-server and etcd-client"
      : `install Go and run "npm run build:etcd -- ${series}"`;
  const isPresent = [etcd, etcdctl, etcdutl].every((path) => existsSync(path));
  const skip = isPresent ? false : `etcd ${series} is missing: ${remedy}`;
  return { series, etcd, etcdctl, etcdutl, skip };
}
