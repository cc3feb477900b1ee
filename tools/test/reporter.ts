/**
 * A reporter for node:test that writes one line of JSON for each test or suite that has ended, and
 * an empty line when all have.
 */
import { relative } from "node:path";
import type { TestEvent } from "node:test/reporters";
import { inspect } from "node:util";

export interface TestResult {
  readonly name: string;
  /** The file that declares it, which may be a helper. */
  readonly file: string;
  readonly isSuite: boolean;
  readonly nesting: number;
  readonly seconds: number;
  /** Why it was skipped, if it was. */
  readonly skip?: string;
  /** Its error, unless that only repeats that another test has failed. */
  readonly failure?: string;
  readonly hasFailed: boolean;
}

const CONSEQUENCES = new Set(["subtestsFailed", "cancelledByParent"]);

async function* report(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  for await (const event of events) {
    if (event.type !== "test:pass" && event.type !== "test:fail") continue;
    const { name, file = "", nesting, details, skip } = event.data;
    const error = event.type === "test:fail" ? event.data.details.error : undefined;
    const isCause = error !== undefined && !CONSEQUENCES.has(Reflect.get(error, "failureType"));
    const result: TestResult = {
      name,
      file: relative(".", file),
      isSuite: details.type === "suite",
      nesting,
      seconds: details.duration_ms / 1_000,
      hasFailed: error !== undefined,
      ...(skip ? { skip: skip === true ? "no reason given" : skip } : {}),
      ...(isCause ? { failure: inspect(error.cause ?? error) } : {}),
    };
    yield `${JSON.stringify(result)}\n`;
  }
  yield "\n";
}

// oxlint-disable-next-line import/no-default-export -- the test runner requires it
export { report as default };
