/** Builds the files of the archive with etcd's layout (docs/internals/runtime.md). */
import { cpSync, globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { build } from "esbuild";
import { output, PackagingError } from "../command.ts";
import { pinnedRuntime } from "../runtime.ts";
import type { Architecture } from "../tree.ts";
import { adaptNode } from "./adapt-node.ts";
import { ADDONS } from "./addons.ts";
import { bundleLibraries } from "./libraries.ts";
import type { Settings } from "./start.ts";

const VERB_OF = { etcd: undefined, etcdctl: "ctl", etcdutl: "utl" };

export interface ExecutableOptions {
  /** An installed tree, or a built checkout. */
  readonly tree: string;
  readonly arch: Architecture;
  /** The version of etcd that the executables report and behave as. */
  readonly etcdVersion: string;
  /** A directory for intermediate files. */
  readonly work: string;
  readonly outputDirectory: string;
}

/** The launcher is the only place that has these settings. */
function launcherSettings(tree: string): Pick<Settings, "environment"> & { execArgv: string[] } {
  const launcher = readFileSync(join(tree, "bin", "holdfast"), "utf8");
  const flags = /^tuning="(.*)"$[^]*^exec "\$node" (.*) "\$@"$/m.exec(launcher);
  const defaults = [...launcher.matchAll(/^export (\w+)="\$\{\1:-(.*)\}"$/gm)];
  if (flags === null || defaults.length === 0) {
    throw new PackagingError(`no settings found in bin/holdfast; update ${import.meta.filename}`);
  }
  return {
    execArgv: flags.slice(1).flatMap((words) => words.split(" ")),
    environment: Object.fromEntries(defaults.map(([, name = "", value = ""]) => [name, value])),
  };
}

/** The path of each asset, by its key. */
function assetsOf({ tree, arch, work }: ExecutableOptions): Record<string, string> {
  const files = globSync([join(work, "{*.code.js,compiled/*}"), `${tree}/dist/console-assets/*`]);
  files.push(...["start.js", "settings.json", "etcd-version"].map((name) => join(work, name)));
  const assets = Object.fromEntries(files.toSorted().map((path) => [basename(path), path]));
  for (const [name, path] of Object.entries(ADDONS)) {
    assets[`${name}.node`] = join(tree, "node_modules", path.replaceAll("ARCH", arch));
  }
  assets["package.json"] = join(tree, "package.json");
  assets["lmdb/package.json"] = join(tree, "node_modules", "lmdb", "package.json");
  return assets;
}

/** Writes etcd, etcdctl, etcdutl and their licenses. Throws PackagingError. */
export async function buildExecutables(options: ExecutableOptions): Promise<void> {
  const { tree, arch, work, outputDirectory } = options;
  const runtime = pinnedRuntime(arch);
  // The blob's format is that of one release of Node.js, whatever its architecture.
  const blobWriter = join(pinnedRuntime(process.arch as Architecture), "bin", "node");
  const filter = (path: string): boolean => basename(path) !== "compiled";
  cpSync(join(tree, "dist", "program"), work, { recursive: true, filter });
  const { packages, notices } = await bundleLibraries(tree, work);
  const node = join(runtime, "bin", "node");
  if (arch === process.arch) {
    output(node, ["--random-seed=1", "compile.js"], work);
  }
  await build({
    entryPoints: [join(import.meta.dirname, "start.ts")],
    outdir: work,
    bundle: true,
    platform: "node",
    // A library that searches upward from here for an optional package finds only root's files.
    define: { __dirname: '"/proc/self/exe"' },
    logLevel: "error",
  });
  writeFileSync(join(work, "etcd-version"), options.etcdVersion);
  const { execArgv, environment } = launcherSettings(tree);
  const config = { main: "start.js", output: "blob", disableExperimentalSEAWarning: true };
  const assets = assetsOf(options);
  writeFileSync(join(work, "sea.json"), JSON.stringify({ ...config, execArgv, assets }));
  mkdirSync(outputDirectory, { recursive: true });
  // Three files and not links, because installers extract or rename single ones.
  for (const [name, verb] of Object.entries(VERB_OF)) {
    const settings: Settings = { verb, environment, packages };
    writeFileSync(join(work, "settings.json"), JSON.stringify(settings));
    output(blobWriter, ["--experimental-sea-config", "sea.json"], work);
    const bytes = adaptNode(readFileSync(node), arch, readFileSync(join(work, "blob")));
    writeFileSync(join(outputDirectory, name), bytes, { mode: 0o755 });
  }
  const licenses = [join(runtime, "LICENSE"), ...globSync(`${tree}/dist/console-assets/LICENSE.*`)];
  const texts = [notices, ...licenses.toSorted().map((path) => readFileSync(path, "utf8"))];
  writeFileSync(join(outputDirectory, "LICENSES-BUNDLED.txt"), texts.join("\n\n"));
  for (const name of ["LICENSE", "README.md"])
    cpSync(join(tree, name), join(outputDirectory, name));
}
