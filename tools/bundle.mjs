/**
 * `node tools/bundle.mjs DIR`: joins the compiled modules in DIR into a few files in DIR/program/.
 * Finding, reading and linking some hundred modules was half the time of a member's start.
 *
 * Rollup keeps top-level constants as `const`. esbuild turns them into `var`, which V8 does not
 * fold into optimized code (docs/design/runtime.md).
 */
import { basename, dirname, isAbsolute, join, relative, resolve } from "node:path";
import { transform } from "esbuild";
import { rollup } from "rollup";
import { withoutPrivateNames } from "./private-names.mjs";

const directory = resolve(process.argv[2]);

/**
 * The server shares no file with the other programs. It would be cut into some sixty, and V8 does
 * not fold constants and functions that are imported from another file.
 */
const SERVER = "programs/server/run.js";
/** The modules that run for each request or heartbeat. */
const PER_REQUEST = new RegExp(
  "^(foundation/(base|native|scheduler|wire|host(?!/pki))|protocol|storage|state(?!/auth)|" +
    "cluster/(member(?!/features/auth)|peer|integrity)|api/(rpc|load))/",
);

/** The bundle's entry points: the program, and the worker threads that it starts by file name. */
const ENTRIES = [
  "main.js",
  "storage/backend/lmdb-writer.js",
  "storage/backend/lmdb-snapshot-thread.js",
  "storage/backend/prefetch-thread.js",
  "cluster/backup/reader-thread.js",
  "cluster/backup/codec-thread.js",
  "foundation/s3/store-thread.js",
  "api/tracing/exporter-thread.js",
];

/** V8 keeps the source text in memory, so comments are dropped and the rest is made ASCII. */
const withoutComments = {
  name: "without-comments",
  renderChunk: (code) => transform(code, { sourcemap: true, target: "node24" }),
};

/** Node.js's own modules, and the packages that have a CommonJS build. */
const REQUIRED = /^(node:.+|lmdb|bcrypt|fs-native-extensions|@badrap\/valita)$/;
const IMPORT =
  /^import (?:([\w$]+)(?:, )?)?(?:\* as ([\w$]+)|\{([^}]*)\})? from ['"]([^'"]+)['"];$/gm;

/**
 * Importing one of Node.js's modules loads all that its lazy exports need, and importing a CommonJS
 * package parses it twice. Each statement keeps its line, for the source maps.
 */
const requireInstead = {
  name: "require-instead",
  renderChunk: (code) => {
    const changed = code.replace(IMPORT, (statement, whole, namespace, names, id) => {
      if (!REQUIRED.test(id)) return statement;
      const targets = [whole, namespace, names && `{${names.replaceAll(" as ", ": ")}}`];
      const bindings = targets.filter(Boolean).map((it) => `${it} = $require("${id}")`);
      return `const ${bindings.join(", ")};`;
    });
    if (changed === code) return null;
    const make = 'process.getBuiltinModule("node:module").createRequire(import.meta.url)';
    return { code: `const $require = ${make}; ${changed}`, map: null };
  },
};

const ordinaryProperties = {
  name: "ordinary-properties",
  transform: (code, id) =>
    PER_REQUEST.test(relative(directory, id)) && code.includes("#")
      ? { code: withoutPrivateNames(code), map: null }
      : null,
};

for (const entry of [SERVER, ...ENTRIES]) {
  const server = entry === SERVER ? undefined : join(directory, SERVER);
  const serverApart = {
    name: "server-apart",
    resolveDynamicImport: (id, importer) =>
      typeof id === "string" && join(dirname(importer), id) === server
        ? { id: "./server.js", external: true }
        : null,
  };
  const bundle = await rollup({
    input: { [entry === SERVER ? "server" : basename(entry, ".js")]: join(directory, entry) },
    external: (id) => !id.startsWith(".") && !isAbsolute(id),
    makeAbsoluteExternalsRelative: false,
    treeshake: { moduleSideEffects: "no-external" },
    plugins: [serverApart, ordinaryProperties],
    // An unresolved import or a cycle between files would fail only when the code is loaded.
    onwarn: (warning) => {
      if (warning.code !== "UNUSED_EXTERNAL_IMPORT") throw new Error(warning.message);
    },
  });
  await bundle.write({
    dir: join(directory, "program"),
    format: "es",
    plugins: [requireInstead, withoutComments],
    generatedCode: "es2015",
    minifyInternalExports: false,
    hoistTransitiveImports: false,
    // Source maps attribute the functions in a CPU profile to their original modules.
    sourcemap: true,
    sourcemapExcludeSources: true,
  });
  await bundle.close();
}
