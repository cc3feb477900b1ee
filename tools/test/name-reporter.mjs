/** A reporter for `node --test` that lists the names of the tests that ran or were skipped. */
import { resolve } from "node:path";

async function* report(events) {
  for await (const { type, data } of events) {
    // The runner reports a file in which no test matches as one test with the file's name.
    if (type === "test:complete" && resolve(data.name) !== data.file) yield `${data.name}\n`;
  }
}

// oxlint-disable-next-line import/no-default-export -- the test runner requires it
export { report as default };
