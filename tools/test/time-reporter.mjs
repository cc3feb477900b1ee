/** A reporter for `node --test` that lists the seconds that each test file took, slowest first. */
import { setMaxListeners } from "node:events";
import { relative, resolve } from "node:path";

// Each reporter adds listeners to the runner's event stream, and a third one exceeds the default.
setMaxListeners(20);

async function* report(events) {
  const processMs = new Map();
  const testsMs = new Map();
  for await (const { type, data } of events) {
    if (type !== "test:complete" || data.nesting > 0 || !data.file?.endsWith(".test.ts")) continue;
    const { file, name, details } = data;
    if (resolve(name) === file) processMs.set(file, details.duration_ms);
    else testsMs.set(file, (testsMs.get(file) ?? 0) + details.duration_ms);
  }
  // A file that shares its process with others has only the time of its tests.
  const times = [...new Map([...testsMs, ...processMs])].sort(([, a], [, b]) => b - a);
  for (const [file, ms] of times) yield `${(ms / 1_000).toFixed(1)}\t${relative(".", file)}\n`;
}

// oxlint-disable-next-line import/no-default-export -- the test runner requires it
export { report as default };
