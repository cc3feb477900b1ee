/** Which test files `npm run test:unit` runs, and which of them share a process. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";

const STARTS_PROCESSES = /from "node:child_process"|\/harness\//;
/** A top-level hook would apply to every file of a batch. */
const HAS_HOOKS = /^(before|after)(Each)?\(/m;
const BATCH_FILES = 16;

function runsInProcess(path) {
  if (!/^(src|test\/(fakes|model|service|cluster))\//.test(path)) return false;
  return !STARTS_PROCESSES.test(readFileSync(path, "utf8"));
}

/** Tests beside the code, apart from random tests and those that start other programs. */
export function isUnitTest(path) {
  if (!/^(src|test\/fakes)\//.test(path) || /\.(prop|fuzz)\.test\.ts$/.test(path)) return false;
  return runsInProcess(path);
}

/**
 * Returns the files to give to the test runner, which starts a process for each. Loading the
 * sources takes longer than most tests do, so test files that start no other program are batched:
 * each generated file in `directory` imports several of them.
 */
export function batchTests(paths, directory) {
  const shared = paths.filter(
    (path) => runsInProcess(path) && !HAS_HOOKS.test(readFileSync(path, "utf8")),
  );
  const files = paths.filter((path) => !shared.includes(path));
  mkdirSync(directory, { recursive: true });
  for (let first = 0; first < shared.length; first += BATCH_FILES) {
    const batch = shared.slice(first, first + BATCH_FILES);
    const file = join(directory, `${batch[0].replaceAll("/", "-")}.mjs`);
    writeFileSync(file, batch.map((path) => `import ${JSON.stringify(resolve(path))};\n`).join(""));
    files.push(file);
  }
  return files;
}
