/** Bundles each dependency of an installed tree into one file that needs no node_modules. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { build, type Plugin } from "esbuild";
import { AS_FUNCTION, fileOf, noticesOf, specifierOf } from "../../build/program/packages.mjs";

/** What replaces the modules with which a package searches the file system for its addon. */
function substitutesIn(name: string): [RegExp, string][] {
  const addon = `require("addon:${name}")`;
  return [
    [/^(node-gyp-build(-optional-packages)?|require-addon)$/, `() => ${addon}`],
    [/^@koromix\/koffi-/, addon],
    // Optional addons, which Holdfast does not use.
    [/^msgpackr-extract$/, "null"],
  ];
}

function resolver(name: string, names: readonly string[]): Plugin {
  return {
    name: "single-executable",
    setup(bundler) {
      bundler.onResolve({ filter: /^[^.]/ }, ({ path }) => {
        const [, code] = substitutesIn(name).find(([pattern]) => pattern.test(path)) ?? [];
        if (code !== undefined) return { path: code, namespace: "substitute" };
        // Packages such as @grpc/grpc-js work only if all their users share one instance.
        return path !== name && names.includes(path) ? { path, external: true } : undefined;
      });
      bundler.onLoad({ filter: /./, namespace: "substitute" }, ({ path }) => ({
        contents: `module.exports = ${path}`,
      }));
    },
  };
}

/** Writes the files into `directory`. Returns the file for each package, and their licenses. */
export async function bundleLibraries(
  tree: string,
  directory: string,
): Promise<{ packages: Record<string, string>; notices: string }> {
  const manifest = readFileSync(join(tree, "package.json"), "utf8");
  const names = Object.keys((JSON.parse(manifest) as { dependencies: object }).dependencies);
  const inputs = names.map((name) => join(tree, "node_modules", name));
  for (const name of names) {
    const { metafile } = await build({
      stdin: { contents: `module.exports = require("${specifierOf(name)}")`, resolveDir: tree },
      absWorkingDir: tree,
      outfile: join(directory, fileOf(name)),
      ...AS_FUNCTION,
      // Resolve as Node.js does, without esbuild's own condition "module".
      conditions: [],
      external: ["addon:*", "bun:ffi"],
      plugins: [resolver(name, names)],
      metafile: true,
    });
    inputs.push(...Object.keys(metafile.inputs).map((path) => join(tree, path)));
  }
  const packages = Object.fromEntries(names.map((name) => [specifierOf(name), fileOf(name)]));
  return { packages, notices: noticesOf(inputs) };
}
