/** docs/reference/flags.md lists the flag table. With REWRITE=1 this test regenerates the list. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { isValue } from "./command-line.ts";
import { describeFlag, type Flag, FLAGS } from "./flag-table.ts";

const PAGE = fileURLToPath(new URL("../../../../docs/reference/flags.md", import.meta.url));
const MARKER =
  "<!-- The rest of this page is generated from src/programs/server/config/flags/. -->\n";

function row(flag: Flag): string {
  const text = describeFlag(flag)
    .replaceAll(/`(.*?)`|(--[a-z][a-z0-9=-]*|_etcd-[\w.-]+)/g, "`$1$2`")
    .replaceAll("* ", "`*` ");
  const until = flag.untilMinor === undefined ? "" : ` Removed in etcd 3.${flag.untilMinor + 1}.`;
  const shownDefault = flag.default === "" ? "" : `\`${flag.default}\``;
  const agreement = flag.agreement === "none" ? "" : flag.agreement;
  return `| \`--${flag.name}\` | ${flag.kind} | ${shownDefault} | ${agreement} | ${text}${until} |\n`;
}

function generated(): string {
  const sections = Map.groupBy(FLAGS, ({ section }) => section ?? "Old spellings");
  const head = "| Flag | Type | Default | Agree on | Description |\n|---|---|---|---|---|\n";
  return [...sections]
    .map(([name, flags]) => `\n## ${name}\n\n${head}${flags.map(row).join("")}`)
    .join("");
}

test("flags page: lists every flag as the table has it", () => {
  const [introduction] = readFileSync(PAGE, "utf8").split(MARKER);
  const wanted = `${introduction}${MARKER}${generated()}`;
  if (process.env["REWRITE"] === "1") writeFileSync(PAGE, wanted);
  assert.equal(readFileSync(PAGE, "utf8"), wanted);
});

test("flag table: names are unique, defaults are valid, and help is a sentence", () => {
  assert.equal(new Set(FLAGS.map((flag) => flag.name)).size, FLAGS.length);
  for (const flag of FLAGS) {
    assert.ok(isValue(flag, flag.default), flag.name);
    assert.ok(isValue(flag, flag.atLeast ?? flag.default), flag.name);
    assert.ok(flag.choices?.includes(flag.default) ?? true, flag.name);
    assert.match(flag.help, /^\S+ \S+ .*\.$/, flag.name);
  }
});

test("flag table: a flag that looks like a path is declared as one", () => {
  const undeclared = FLAGS.filter(
    ({ name, help, path, ignored, unsupported }) =>
      (/-(file|dir|path)$/.test(name) || /^(Path|Directory|File)\b/.test(help)) &&
      (path ?? ignored ?? unsupported) === undefined,
  );
  // These are read once, and only by a host without data.
  assert.deepEqual(
    undeclared.map(({ name }) => name),
    ["discovery-cert", "discovery-key", "discovery-cacert", "initial-restore-identity"],
  );
});
