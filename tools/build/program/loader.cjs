/**
 * Loads the files of the bundled program with V8's compiled code for them, if the installation has
 * it (compile.cjs). It ships as dist/program/loader.js, and never writes (docs/internals/runtime.md).
 *
 * Node.js's own compile cache is per user and processor, is written by the process that uses it,
 * and leaves every function to be compiled at its first call. A startup snapshot cannot hold
 * addons or `node:http`, and a Node.js that refuses one exits instead of starting without it.
 */
"use strict";
const { readFileSync } = require("node:fs");
const { pathToFileURL } = require("node:url");
const { Script } = require("node:vm");
const { crc32 } = require("node:zlib");

const COMPILED = `${__dirname}/compiled`;
const CHECKSUM_BYTES = 4;

function compiledPathOf(name) {
  return `${COMPILED}/${name}.${process.version}-${process.arch}`;
}

/** V8 itself compares only the source's length, and would run damaged code. */
function checksumOf(source, code) {
  return crc32(code, crc32(source));
}

/** Undefined if the compiled code is missing, damaged or made from another source. */
function readCompiled(read, name, source) {
  if (process.env.NODE_DISABLE_COMPILE_CACHE === "1") return undefined;
  let file;
  try {
    file = read(compiledPathOf(name));
  } catch {
    // Whatever hides the file, the source does the same job.
    return undefined;
  }
  const code = file.subarray(0, -CHECKSUM_BYTES);
  const isIntact = code.length > 0 && file.readUInt32LE(code.length) === checksumOf(source, code);
  return isIntact ? code : undefined;
}

function compile(read, name) {
  const source = read(`${__dirname}/${name}`);
  const code = readCompiled(read, name, source);
  const filename = pathToFileURL(`${__dirname}/${name}`).href;
  // V8 ignores code that was compiled with other flags.
  const script = new Script(source.toString(), { filename, cachedData: code });
  // Free some megabytes now instead of at a major GC. Small files share Node.js's buffer pool.
  for (const bytes of [source, code]) {
    if (bytes !== undefined && bytes.length > Buffer.poolSize) bytes.buffer.transfer(0);
  }
  return script.runInThisContext();
}

/** Makes the `require` of the bundled files, in which "./" names another one. */
function loaderOf(read, requireOther) {
  const modules = new Map();
  return function load(id) {
    if (!id.startsWith("./")) return requireOther(id);
    let module = modules.get(id);
    if (module === undefined) {
      const name = id.slice(2);
      const run = compile(read, name);
      module = { exports: {}, require: load };
      modules.set(id, module);
      try {
        run(module.exports, load, module, `${__dirname}/${name}`, __dirname);
      } catch (error) {
        modules.delete(id);
        throw error;
      }
    }
    return module.exports;
  };
}

const load = loaderOf(readFileSync, require);
load.resolve = require.resolve;

module.exports = { CHECKSUM_BYTES, COMPILED, checksumOf, compiledPathOf, load, loaderOf };
