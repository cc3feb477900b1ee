/** The Node.js that a release ships, which tools/runtime/ pins. */
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
} from "node:fs";
import { join } from "node:path";
import { output, PackagingError, ROOT } from "./command.ts";
import type { Architecture } from "./tree.ts";

export const RUNTIME_PROJECT = join(ROOT, "tools", "runtime");

/** Returns the directory of the pinned Node.js as it was published. Installs it if necessary. */
export function pinnedRuntime(arch: Architecture): string {
  if (process.platform !== "linux") throw new PackagingError("packaging needs a Linux machine");
  const name = `node-linux-${arch}`;
  const { optionalDependencies } = JSON.parse(
    readFileSync(join(RUNTIME_PROJECT, "package.json"), "utf8"),
  ) as { optionalDependencies: Record<string, string> };
  const directory = join(ROOT, ".cache", `${name}-${optionalDependencies[name]}`);
  if (existsSync(directory)) return directory;
  mkdirSync(join(ROOT, ".cache"), { recursive: true });
  const work = mkdtempSync(`${directory}-`);
  try {
    cpSync(RUNTIME_PROJECT, work, { recursive: true });
    installFor(arch, work);
    // npm skips an optional package that it cannot download.
    if (!existsSync(join(work, "node_modules", name))) {
      throw new PackagingError(`npm could not install ${name}; check the network, and try again`);
    }
    // Another process may have been faster.
    if (!existsSync(directory)) renameSync(join(work, "node_modules", name), directory);
  } finally {
    rmSync(work, { recursive: true });
  }
  return directory;
}

/** Installs what the lock file in `directory` names for Linux on `arch`. */
export function installFor(arch: Architecture, directory: string): void {
  // Every native addon comes prebuilt, so no install script has to run.
  const flags = ["--omit=dev", "--include=optional", "--ignore-scripts", "--no-bin-links"];
  flags.push("--os=linux", `--cpu=${arch}`, "--libc=glibc");
  flags.push("--prefer-offline", "--no-audit", "--no-fund", "--loglevel=error");
  output("npm", ["ci", "--prefix", directory, ...flags], directory);
}
