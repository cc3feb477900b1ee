/**
 * A reporter for `node --test` that prints each failure when it happens; Node's own print the
 * details only at the end. Every line begins with "!! ", since one "!" marks a finding of `health`.
 *
 * If PASSED_FILE is set, each test file that passes with no skip is added to that file.
 */
import { setMaxListeners } from "node:events";
import { appendFileSync } from "node:fs";
import { relative, resolve } from "node:path";
import { inspect } from "node:util";

// Each reporter adds listeners to the runner's event stream, and a third one exceeds the default.
setMaxListeners(20);

/** These only repeat that another test has failed. */
const CONSEQUENCES = new Set(["subtestsFailed", "cancelledByParent"]);
const FAILURE_LINES_MAX = 80;

function failureText({ file, name, details: { error } }) {
  const text = `${relative(".", file)}: ${name}\n${inspect(error.cause ?? error)}`;
  const lines = text.split("\n");
  // A long report may name its cause at either end.
  const excess = lines.length - FAILURE_LINES_MAX;
  if (excess > 0) lines.splice(FAILURE_LINES_MAX / 2, excess, `(${excess} lines left out)`);
  return lines.map((line) => `!! ${line}\n`).join("");
}

async function* report(events) {
  const { PASSED_FILE } = process.env;
  const incomplete = new Set();
  let hasSkipped = false;
  // A file has passed after both its summary and the exit of its process, in either order.
  const halfDone = new Set();
  for await (const { type, data } of events) {
    if (data?.file === undefined) continue;
    const isComplete = type === "test:complete";
    const isFailure = isComplete && !data.details.passed && data.todo === undefined;
    if (isFailure && !CONSEQUENCES.has(data.details.error.failureType)) yield failureText(data);
    // A skip may name a helper as its file, but it precedes the summary of the file that ran it.
    hasSkipped ||= type === "test:pass" && data.skip !== undefined && data.skip !== false;
    if (type === "test:summary") {
      if (hasSkipped) incomplete.add(data.file);
      hasSkipped = false;
    }
    const hasExited = isComplete && data.details.passed && resolve(data.name) === data.file;
    if (!hasExited && !(type === "test:summary" && data.success)) continue;
    if (!halfDone.has(data.file)) halfDone.add(data.file);
    else if (PASSED_FILE !== undefined && !incomplete.has(data.file)) {
      appendFileSync(PASSED_FILE, `${relative(".", data.file)}\n`);
    }
  }
}

// oxlint-disable-next-line import/no-default-export -- the test runner requires it
export { report as default };
