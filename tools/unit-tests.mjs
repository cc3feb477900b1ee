/** Which test files `npm run test:unit` runs. */
import { readFileSync } from "node:fs";

const STARTS_PROCESSES = /from "node:child_process"|\/test\/harness\//;

/** Tests beside the code, apart from random tests and those that start other programs. */
export function isUnitTest(path) {
  if (!/^(src|test\/fakes)\//.test(path) || /\.(prop|fuzz)\.test\.ts$/.test(path)) return false;
  return !STARTS_PROCESSES.test(readFileSync(path, "utf8"));
}
