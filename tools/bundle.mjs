/**
 * `node tools/bundle.mjs DIR`: joins the compiled modules in DIR into a few files in DIR/program/.
 * Finding, reading and linking some hundred modules was half the time of a member's start.
 *
 * Rollup keeps top-level constants as `const`. esbuild turns them into `var`, which V8 does not
 * fold into optimized code (docs/design/runtime.md).
 */
import { isAbsolute, join } from "node:path";
import { transform } from "esbuild";
import { rollup } from "rollup";

/** The bundle's entry points: the program, and the worker threads that it starts by file name. */
const ENTRIES = [
  "main.js",
  "storage/backend/lmdb-writer.js",
  "storage/backend/lmdb-snapshot-thread.js",
  "cluster/backup/reader-thread.js",
  "cluster/backup/codec-thread.js",
];

/** V8 keeps the source text in memory, so comments are dropped and the rest is made ASCII. */
const withoutComments = {
  name: "without-comments",
  renderChunk: (code) => transform(code, { sourcemap: true, target: "node24" }),
};

const directory = process.argv[2];
const bundle = await rollup({
  input: ENTRIES.map((path) => join(directory, path)),
  external: (id) => !id.startsWith(".") && !isAbsolute(id),
  // An unresolved import or a cycle between files would fail only when the code is loaded.
  onwarn: (warning) => {
    throw new Error(warning.message);
  },
});
await bundle.write({
  dir: join(directory, "program"),
  format: "es",
  plugins: [withoutComments],
  generatedCode: "es2015",
  minifyInternalExports: false,
  // Source maps attribute the functions in a CPU profile to their original modules.
  sourcemap: true,
  sourcemapExcludeSources: true,
});
await bundle.close();
