/**
 * Compiles the bundled program for the Node.js that runs this file, so that no start has to. It
 * ships as dist/program/compile.js. The build and the installers run it (docs/internals/runtime.md).
 */
"use strict";
const { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } = require("node:fs");
const { setFlagsFromString } = require("node:v8");
const { Script } = require("node:vm");
const { CHECKSUM_BYTES, COMPILED, checksumOf, compiledPathOf } = require("./loader.js");

// Every user runs this code, and only the installation's owner may change it.
process.umask(0o022);
rmSync(COMPILED, { recursive: true, force: true });
mkdirSync(COMPILED);
for (const name of readdirSync(__dirname).filter((file) => file.endsWith(".code.js"))) {
  const source = readFileSync(`${__dirname}/${name}`);
  // Compile every function, but record the flags with which the program runs.
  setFlagsFromString("--no-lazy");
  const script = new Script(source.toString(), { filename: name });
  setFlagsFromString("--lazy");
  const code = script.createCachedData();
  const checksum = Buffer.alloc(CHECKSUM_BYTES);
  checksum.writeUInt32LE(checksumOf(source, code));
  writeFileSync(compiledPathOf(name), Buffer.concat([code, checksum]));
}
