/** Every program on the client's pages runs as it stands and prints what the page says. */
import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { readExamples } from "../../support/harness/pages.ts";
import {
  ROOT,
  run,
  type Server,
  start,
  temporaryDirectory,
} from "../../support/harness/process.ts";

const EXAMPLE = /^## (.*?)$|^```ts\n(.*?)^```\n\n```text\n(.*?)^```$/gms;
/** examples.test.ts runs these programs. */
const FROM_FILES = new Set(readExamples().map(({ code }) => code));

interface Example {
  readonly heading: string;
  readonly program: string;
  readonly prints: string;
}

function examplesOf(page: string): Example[] {
  const found: Example[] = [];
  let heading = "";
  for (const [, title, program, prints] of page.matchAll(EXAMPLE)) {
    if (title !== undefined) heading = title;
    else found.push({ heading, program: program ?? "", prints: prints ?? "" });
  }
  return found;
}

function testPage(name: string): void {
  const page = readFileSync(join(ROOT, "docs", name), "utf8");
  const examples = examplesOf(page);
  let server: Server;
  let folder: string;

  before(async () => {
    folder = temporaryDirectory("docs");
    server = await start("holdfast");
  });
  after(async () => {
    rmSync(folder, { recursive: true, force: true });
    await server?.dispose();
  });

  test("docs: the page has an example under each of its headings", () => {
    assert.equal(examples.length, page.match(/^```ts$/gm)?.length);
    assert.equal(examples.length, page.match(/^## /gm)?.length);
  });

  for (const { heading, program, prints } of examples) {
    if (FROM_FILES.has(program)) continue;
    test(`docs: "${heading}" prints what the page says`, async () => {
      assert.ok(program.includes('"holdfast-client"'), "the block differs from its examples/ file");
      const file = join(folder, "example.mts");
      const library = join(ROOT, "src", "clients", "client", "index.ts");
      const text = program
        .replace('"holdfast-client"', JSON.stringify(library))
        .replaceAll("127.0.0.1:2379", server.address);
      writeFileSync(file, text);
      const { code, stdout, stderr } = await run(process.execPath, [file]);
      assert.equal(code, 0, stderr);
      assert.equal(stdout, prints);
    });
  }
}

for (const name of ["client.md", "patterns.md"]) describe(`docs/${name}`, () => testPage(name));
