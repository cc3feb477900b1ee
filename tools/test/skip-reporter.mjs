/** A reporter for `node --test` that writes one JSON line for each skipped test or suite. */
import { relative } from "node:path";

async function* report(events) {
  for await (const { type, data } of events) {
    if (type !== "test:pass" || data.skip === undefined || data.skip === false) continue;
    const reason = typeof data.skip === "string" ? data.skip : "no reason given";
    yield `${JSON.stringify({ file: relative(".", data.file), reason })}\n`;
  }
}

// oxlint-disable-next-line import/no-default-export -- the test runner requires it
export { report as default };
