/**
 * `node tools/build/bundle.mjs DIR`: joins the compiled modules in DIR into a few files in
 * DIR/program/. Finding, reading and linking some hundred modules was half the time of a member's
 * start.
 *
 * Each `NAME.code.js` holds one CommonJS function, which program/loader.cjs runs. ES modules cannot
 * be given their compiled code. Rollup keeps top-level constants as `const`. esbuild turns them
 * into `var`, which V8 does not fold into optimized code: a put costs a tenth more CPU time.
 * Rolldown does not install on every supported Node.js version.
 */
import { copyFileSync, existsSync, writeFileSync } from "node:fs";
import { basename, dirname, isAbsolute, join, relative, resolve } from "node:path";
import { transform } from "esbuild";
import { rollup } from "rollup";
import { withoutPrivateNames } from "./private-names.mjs";
import { bundlePackages, FUNCTION_START, PACKAGES } from "./program/packages.mjs";
import { say } from "./setup.mjs";

const directory = resolve(process.argv[2]);
const program = join(directory, "program");

/**
 * These share no file with the other programs. The server would be cut into some sixty, and V8 does
 * not fold constants and functions that are imported from another file.
 */
const APART = new Map([
  [join(directory, "programs/server/run.js"), "server"],
  [join(directory, "programs/server/config/texts.js"), "server-texts"],
]);
/** The modules that run for each request or heartbeat, except those that hold secrets. */
const PER_REQUEST = new RegExp(
  "^(foundation/(base|native|scheduler|host(?!/pki))|protocol(?!/errors)|storage(?!/s3)|state(?!/auth)|" +
    "cluster/(member(?!/features/auth)|peer|integrity)|api/(rpc|load))/",
);

/** The bundle's entry points: the program, and the worker threads that it starts by file name. */
const ENTRIES = [
  "main.js",
  "storage/backend/backend-thread.js",
  "storage/backend/lmdb-snapshot-thread.js",
  "storage/backend/prefetch-thread.js",
  "cluster/backup/format/snapshot-reader-worker.js",
  "cluster/backup/format/codec-worker.js",
  "foundation/host/files/hash-thread.js",
  "storage/s3/store-thread.js",
  "api/tracing/exporter-thread.js",
];

/** V8 keeps the source text in memory, so comments are dropped and the rest is made ASCII. */
const asFunction = {
  name: "as-function",
  renderChunk: (code) =>
    transform(code, { sourcemap: true, target: "node26", banner: FUNCTION_START, footer: "})" }),
};

const FILE_URL = 'require("node:url").pathToFileURL(__filename)';
const IMPORT_META = {
  url: `${FILE_URL}.href`,
  dirname: "__dirname",
  resolve: `((path) => new URL(path, ${FILE_URL}).href)`,
};

/** program/ has a package.json of its own, so the package's name does not resolve there. */
const asCommonJs = {
  name: "as-common-js",
  transform: (code) => ({
    code: code
      .replaceAll('"holdfast/package.json"', '"../../package.json"')
      .replaceAll("const require = createRequire(import.meta.url);", "")
      .replaceAll("createRequire(import.meta.url)", "module.require"),
    map: null,
  }),
  resolveImportMeta(property) {
    return IMPORT_META[property] ?? this.error(`import.meta.${property} cannot be bundled`);
  },
};

const ordinaryProperties = {
  name: "ordinary-properties",
  transform: (code, id) =>
    PER_REQUEST.test(relative(directory, id)) && code.includes("#")
      ? { code: withoutPrivateNames(code), map: null }
      : null,
};

/** The global `Buffer` is a getter, which V8 calls at each use, even in optimized code. */
const importedBuffer = {
  name: "imported-buffer",
  transform: (code) => ({ code: `${code}\nimport { Buffer } from "node:buffer";`, map: null }),
};

let entriesBegun = 0;

async function bundleEntry(entry, name) {
  entriesBegun += 1;
  say(`  ${name} (${entriesBegun} of ${APART.size + ENTRIES.length})`);
  const apart = {
    name: "apart",
    resolveDynamicImport: (id, importer) => {
      const other = typeof id === "string" && APART.get(join(dirname(importer), id));
      return other ? { id: `./${other}.code.js`, external: true } : null;
    },
  };
  const bundle = await rollup({
    input: { [name]: entry },
    external: (id) => !id.startsWith(".") && !isAbsolute(id),
    makeAbsoluteExternalsRelative: false,
    // An entry point such as #host then loads only the files whose exports are used.
    treeshake: { moduleSideEffects: false },
    plugins: [apart, asCommonJs, ordinaryProperties, importedBuffer],
    // An unresolved import or a cycle between files would fail only when the code is loaded.
    onwarn: (warning) => {
      if (warning.code !== "UNUSED_EXTERNAL_IMPORT") throw new Error(warning.message);
    },
  });
  await bundle.write({
    dir: program,
    format: "cjs",
    entryFileNames: "[name].code.js",
    chunkFileNames: "[name]-[hash].code.js",
    plugins: [asFunction, usePackages],
    generatedCode: { preset: "es2015", symbols: false },
    dynamicImportInCjs: false,
    externalLiveBindings: false,
    minifyInternalExports: false,
    hoistTransitiveImports: false,
    // Source maps attribute the functions in a CPU profile to their original modules.
    sourcemap: true,
    sourcemapExcludeSources: true,
  });
  await bundle.close();
}

const usePackages = {
  name: "use-packages",
  renderChunk: (code) => ({
    code: code.replace(/\brequire\("([^"]+)"\)/g, (call, id) =>
      PACKAGES.has(id) ? `require("./${PACKAGES.get(id)}")` : call,
    ),
    map: null,
  }),
};

for (const [entry, name] of APART) await bundleEntry(entry, name);
for (const entry of ENTRIES) {
  const name = basename(entry, ".js");
  if (existsSync(join(program, `${name}.js`))) throw new Error(`two entries are named ${name}`);
  await bundleEntry(join(directory, entry), name);
  writeFileSync(join(program, `${name}.js`), `require("./loader.js").load("./${name}.code.js");\n`);
}
say("  the dependencies");
await bundlePackages(program);
writeFileSync(join(program, "package.json"), '{ "type": "commonjs" }\n');
for (const name of ["loader", "compile"]) {
  copyFileSync(new URL(`program/${name}.cjs`, import.meta.url), join(program, `${name}.js`));
}
