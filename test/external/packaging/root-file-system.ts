/** Empty Debian root file systems from debootstrap, cached between runs. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { CACHE } from "../../support/harness/cache.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";

const SUITE = "bookworm";

const PACKAGES = {
  /** Only the packages that Debian marks as required. */
  minimal: [],
  /** A bootable system with the programs that the installation guide needs. */
  server: ["systemd", "dbus", "openssl", "iproute2", "nftables"],
} as const;

/** Returns the output. Throws with everything that the program printed if it fails. */
export function must(program: string, ...args: string[]): string {
  const result = spawnSync(program, args, { encoding: "utf8", maxBuffer: 64 * 1024 * 1024 });
  if (result.status === 0) return result.stdout;
  const printed = result.error?.message ?? result.stdout + result.stderr;
  throw new Error(`${program} ${args.join(" ")} failed:\n${printed}`);
}

/** Why a test cannot run, or false. `programs` maps commands to their Debian packages. */
export function skipWithout(programs: Readonly<Record<string, string>>): string | false {
  if (SKIP_UNLESS_LONG) return SKIP_UNLESS_LONG;
  if (process.getuid?.() !== 0) return "needs root";
  if (process.arch !== "x64") return "needs an x64 machine";
  const missing = Object.entries(programs).filter(
    ([program]) => spawnSync("sh", ["-c", 'command -v "$0"', program]).status !== 0,
  );
  return missing.length > 0 && `needs Debian's ${missing.map(([, name]) => name).join(", ")}`;
}

/** Returns the path of a cached root file system, built on first use. Do not write to it. */
export function rootFileSystem(kind: keyof typeof PACKAGES): string {
  const path = join(CACHE, `debian-${SUITE}-${kind}`);
  if (existsSync(path)) return path;
  mkdirSync(CACHE, { recursive: true });
  const script = `root=$1; shift
    [ -e "$root" ] && exit
    rm -rf --one-file-system "$root.partial"
    debootstrap --variant=minbase "$@" ${SUITE} "$root.partial" $DEBIAN_MIRROR
    rm -f "$root.partial"/var/cache/apt/archives/*.deb "$root.partial"/etc/hostname
    : >"$root.partial/etc/resolv.conf"
    : >"$root.partial/etc/machine-id"
    # systemd would copy this one, and all hosts would be clones.
    rm -f "$root.partial/var/lib/dbus/machine-id"
    mv "$root.partial" "$root"`;
  const include = PACKAGES[kind].length === 0 ? [] : [`--include=${PACKAGES[kind].join(",")}`];
  // The mount namespace takes debootstrap's mounts with it, even if it is killed.
  must("flock", `${path}.lock`, "unshare", "--mount", "sh", "-ec", script, "sh", path, ...include);
  return path;
}
