/**
 * The installed tree that archives, Debian packages and the container image all hold: the npm
 * package, its locked dependencies for one architecture, and Node.js.
 */
import {
  cpSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { basename, join } from "node:path";
import { output, PackagingError, ROOT } from "./command.ts";
import { adaptNode } from "./executable/adapt-node.ts";
import { installFor, pinnedRuntime } from "./runtime.ts";

export const ARCHITECTURES = ["x64", "arm64"] as const;
export type Architecture = (typeof ARCHITECTURES)[number];
/** etcd's archives use these names too. */
export const DEBIAN_ARCHITECTURE = { x64: "amd64", arm64: "arm64" } as const;

/** Symbolic links to bin/holdfast, which acts as the program that it is invoked as. */
const LINKS = ["etcd", "etcdctl", "etcdutl", "flanneld"];

function pack(source: string, directory: string): string {
  const flags = ["--ignore-scripts", "--loglevel=error", "--pack-destination", directory];
  return join(directory, output("npm", ["pack", source, ...flags]).trim());
}

/**
 * Packs the npm package in `source` into `directory`, and returns its path. dist/ must be built.
 * npm keeps the modes that the builder's umask gave the files, so they are set in a copy in `work`.
 */
export function packForNpm(source: string, directory: string, work: string): string {
  const copy = mkdtempSync(join(work, "npm-"));
  output("tar", ["-xzf", pack(source, work), "--strip-components=1", "-C", copy]);
  output("chmod", ["-R", "u=rwX,go=rX", copy]);
  return pack(copy, directory);
}

/** Unpacks the npm package into `tree` and installs what the lock file names for `arch`. */
export function installTree(npmPackage: string, tree: string, arch: Architecture): void {
  mkdirSync(tree, { recursive: true });
  output("tar", ["-xzf", npmPackage, "--strip-components=1", "--no-same-owner", "-C", tree]);
  cpSync(join(ROOT, "package-lock.json"), join(tree, "package-lock.json"));
  installFor(arch, tree);
}

/** Adds Node.js in runtime/ and the links, and removes what only npm needed. */
export function finishTree(tree: string, arch: Architecture): void {
  const runtime = pinnedRuntime(arch);
  const node = adaptNode(readFileSync(join(runtime, "bin", "node")), arch);
  mkdirSync(join(tree, "runtime", "bin"), { recursive: true });
  writeFileSync(join(tree, "runtime", "bin", "node"), node, { mode: 0o755 });
  writeFileSync(join(tree, "runtime", "LICENSE"), readFileSync(join(runtime, "LICENSE")));
  for (const name of LINKS) symlinkSync("holdfast", join(tree, "bin", name));
  const unused = [
    "node_modules/.package-lock.json",
    "package-lock.json",
    ...foreignAddons(tree, arch),
    ...tracingExtras(tree),
  ];
  for (const path of unused) rmSync(join(tree, path), { recursive: true });
}

/** Adds V8's compiled code, which only the tree's own Node.js can make. */
export function compileTree(tree: string, arch: Architecture): void {
  if (arch !== process.arch) return;
  output(join(tree, "runtime/bin/node"), [
    "--random-seed=1",
    join(tree, "dist/program/compile.js"),
  ]);
}

/** Builds of native addons for other systems, other C libraries and other Node.js versions. */
function foreignAddons(tree: string, arch: Architecture): string[] {
  const platforms = globSync("node_modules/*/prebuilds/*", { cwd: tree }).filter(
    (path) => basename(path) !== `linux-${arch}`,
  );
  const variants = globSync("node_modules/**/*.node", { cwd: tree }).filter((path) => {
    const abi = /\.abi(\d+)\./.exec(path)?.[1] ?? process.versions.modules;
    return path.includes("musl") || abi !== process.versions.modules;
  });
  return [...variants, ...platforms];
}

/** OpenTelemetry's source maps and types, which are over half of its packages. */
function tracingExtras(tree: string): string[] {
  const pattern = "node_modules/@opentelemetry/*/dist/**/*.{map,d.cts,d.mts}";
  const paths = globSync(pattern, { cwd: tree });
  if (paths.length > 0) return paths;
  throw new PackagingError(`no file matches ${pattern}; update ${import.meta.filename}`);
}
