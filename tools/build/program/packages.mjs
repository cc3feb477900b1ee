/**
 * Joins each package that every member loads into one file of the bundled program, which gives it
 * compiled code too. The packages are still installed in node_modules, with their addons. The npm
 * package ships only these copies, so their licenses go beside them.
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";

const NAMES = ["lmdb", "pino", "bcrypt", "fs-native-extensions", "@badrap/valita", "@exodus/bytes"];

/** What the program imports from the package, for those that have no main module. */
const SUBMODULES = new Map([["@exodus/bytes", "@exodus/bytes/encoding-lite.js"]]);

export const specifierOf = (name) => SUBMODULES.get(name) ?? name;

/** Opens the function that each file of the program holds. */
export const FUNCTION_START = "(function (exports, require, module, __filename, __dirname) {";

/** @satisfies {import("esbuild").BuildOptions} The options that make such a file of a package. */
export const AS_FUNCTION = {
  bundle: true,
  platform: "node",
  target: "node26",
  // The loader has only `require`.
  supported: { "dynamic-import": false },
  banner: { js: FUNCTION_START },
  footer: { js: "})" },
  // Also drops the comments that name each module's path on the build machine.
  minifyWhitespace: true,
  lineLimit: 200,
  logLevel: "error",
};

export const fileOf = (name) => `package-${name.replace(/^@.*\//, "")}.code.js`;

/** The file for each package, by the specifier that imports it. */
export const PACKAGES = new Map(NAMES.map((name) => [specifierOf(name), fileOf(name)]));

/** An optional addon for MessagePack, which the store does not use. */
const withoutMessagePackAddon = {
  name: "without-message-pack-addon",
  setup(bundler) {
    bundler.onResolve({ filter: /^msgpackr-extract$/ }, ({ path }) => ({ path, namespace: "no" }));
    bundler.onLoad({ filter: /./, namespace: "no" }, () => ({ contents: "module.exports = null" }));
  },
};

/** The name and the license texts of the package in `root`. */
function noticeOf(root) {
  const { name, version, license } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  const files = readdirSync(root).filter((file) => /^(licen[cs]e|notice)/i.test(file));
  const texts = files.sort().map((file) => readFileSync(join(root, file), "utf8").trim());
  return [`===== ${name} ${version} (${license}) =====`, ...texts].join("\n\n");
}

/** The licenses of the packages that the files at `paths` belong to. */
export function noticesOf(paths) {
  const roots = paths.flatMap((path) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? []);
  return `${[...new Set(roots)].map(noticeOf).sort().join("\n\n")}\n`;
}

export async function bundlePackages(directory) {
  const inputs = [];
  for (const [name, file] of PACKAGES) {
    // A package finds its addon from where it is installed.
    const relocation =
      `__filename = require.resolve("${name}");` +
      '__dirname = require("node:path").dirname(__filename);' +
      'require = require("node:module").createRequire(__filename);';
    const { metafile } = await build({
      stdin: { contents: `module.exports = require("${name}")`, resolveDir: import.meta.dirname },
      outfile: join(directory, file),
      ...AS_FUNCTION,
      external: ["*.node", "bun:ffi"],
      plugins: [withoutMessagePackAddon],
      banner: { js: FUNCTION_START + relocation },
      metafile: true,
    });
    inputs.push(...Object.keys(metafile.inputs));
  }
  writeFileSync(join(directory, "LICENSES.txt"), noticesOf(inputs));
}
