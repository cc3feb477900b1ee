/** The manual: its links resolve, what it names exists, and its marked examples run. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, globSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { readCommandLine } from "../../src/programs/server/config/command-line.ts";
import { resolveConfig } from "../../src/programs/server/config/server-config.ts";
import { anchorsOf, linksOf, type Page, parsePage, readPages } from "../support/harness/pages.ts";
import {
  poll,
  ROOT,
  run,
  type Server,
  start,
  temporaryDirectory,
} from "../support/harness/process.ts";
import { Shell } from "../support/harness/shell.ts";

const PAGES = readPages();
const DEFAULT_ADDRESS = /(?:127\.0\.0\.1|localhost):2379/g;
const BACKUP_LOCATION = "/backup/holdfast";
/** The member would dial this example address, so the test replaces it. */
const NEW_PEER = "10.0.0.4:2380";
const HAS_CURL = spawnSync("curl", ["--version"]).status === 0;
const EXAMPLE_MS_MAX = 180_000;

function pageAt(path: string): Page {
  return PAGES.find((page) => page.path === path) ?? assert.fail(`no page ${path}`);
}

/** Whether a path from the root exists and, if it ends in `#anchor`, has that heading. */
function resolves(target: string): boolean {
  const [path = "", anchor] = target.split("#");
  if (!existsSync(join(ROOT, path))) return false;
  return anchor === undefined || anchorsOf(pageAt(path)).includes(anchor);
}

function brokenLinks(page: Page): string[] {
  const fromRoot = (link: string): string =>
    link.startsWith("#") ? page.path + link : join(dirname(page.path), link);
  return linksOf(page)
    .filter((link) => !resolves(fromRoot(link)))
    .map((link) => `${page.path}: ${link}`);
}

test("docs: every link leads to a file, and every anchor to a heading", () => {
  assert.ok(PAGES.flatMap(linksOf).length > 100);
  assert.deepEqual(PAGES.flatMap(brokenLinks), []);
});

test("docs: a missing file and a missing heading → both reported", () => {
  const text = "[a](limits.md#requests) [b](limits.md#none) [c](none.md) `[d](code.md)`";
  const broken = brokenLinks(parsePage("docs/x.md", text));
  assert.deepEqual(broken, ["docs/x.md: limits.md#none", "docs/x.md: none.md"]);
});

test("docs: the index links every page under docs/, and the README links the index", () => {
  const linked = new Set(
    linksOf(pageAt("docs/README.md")).map((link) => join("docs", link.split("#")[0])),
  );
  assert.ok(linksOf(pageAt("README.md")).includes("docs/README.md"));
  linked.add("docs/README.md");
  const paths = PAGES.map(({ path }) => path).filter((path) => path.startsWith("docs/"));
  assert.deepEqual(
    paths.filter((path) => !linked.has(path)),
    [],
  );
});

test("docs: the README links the start pages, restore, upgrade and member replacement", () => {
  const linked = linksOf(pageAt("README.md"));
  const wanted = [
    ...PAGES.map(({ path }) => path).filter((path) => path.startsWith("docs/start/")),
    "docs/operating/recovery.md#restore-a-backup",
    "docs/operating/upgrade.md",
    "docs/operating/fleet.md#replace-a-host",
    "docs/operating/cluster.md#replace-a-lost-member",
  ];
  assert.deepEqual(
    wanted.filter((path) => !linked.includes(path)),
    [],
  );
});

test("docs: the first page and the start pages name this version", () => {
  const { version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  for (const path of ["docs/README.md", "docs/start/servers.md", "docs/start/kubernetes.md"]) {
    const named = pageAt(path).text.match(
      /(?<=holdfast_|image:|manual of Holdfast )\d+\.\d+\.\d+/g,
    );
    assert.deepEqual([...new Set(named)], [version], path);
  }
});

test("docs: the reference lists every option of startMember, and all that it returns", () => {
  const fieldsOf = (file: string, name: string): string[] => {
    const source = readFileSync(join(ROOT, "src/programs/server", file), "utf8");
    const body = source.split(`export interface ${name} {`)[1]?.split("\n}")[0] ?? "";
    return body.match(/(?<=^ {2}(?:readonly )?)\w+(?=[?:(])/gm) ?? assert.fail(`no ${name}`);
  };
  const fields = [
    ...fieldsOf("embed-settings.ts", "StartMemberOptions"),
    ...fieldsOf("embed.ts", "EmbeddedMember extends RunningMember"),
    ...fieldsOf("startup/start-member.ts", "RunningMember"),
  ];
  const cells = pageAt("docs/embedding.md").prose.match(/^\| `[^|]+/gm) ?? [];
  assert.deepEqual(cells.join().match(/\w+/g)?.toSorted(), fields.toSorted());
});

test("docs: source paths that pages name exist", () => {
  const pattern = /`((?:src|test|tools|bench|bin|deploy)\/[\w./-]*)`/g;
  const named = PAGES.flatMap(({ prose }) => [...prose.matchAll(pattern)]);
  assert.ok(named.length > 30);
  assert.deepEqual(
    named.map(([, path = ""]) => path).filter((path) => !resolves(path)),
    [],
  );
});

test("docs: pages that code and deployment files name exist", () => {
  const patterns = ["{src,test,tools,bench}/**/*.{ts,mjs}", "bin/*", "deploy/**/{*.*,Dockerfile}"];
  const exclude = ["test/process/docs.test.ts", "**/node_modules"];
  const broken = globSync(patterns, { cwd: ROOT, exclude }).flatMap((path) =>
    [...readFileSync(join(ROOT, path), "utf8").matchAll(/\bdocs\/[\w/-]+\.md(?:#[\w-]+)?/g)]
      .filter(([target]) => !resolves(target))
      .map(([target]) => `${path}: ${target}`),
  );
  assert.deepEqual(broken, []);
});

test("docs: metrics that the operating pages and the alerts name are in the reference", () => {
  const reference = pageAt("docs/reference/metrics.md").text;
  const pages = PAGES.filter(({ path }) => /^docs\/(?:operating|start)\//.test(path));
  const alerts = readFileSync(join(ROOT, "deploy/monitoring/alerts.yaml"), "utf8");
  const named = [...pages.map(({ prose }) => prose), alerts]
    .flatMap((text) => text.match(/\b(?:etcd|holdfast|os|process)_[a-z_]+\b/g) ?? [])
    .map((name) => name.replace(/(?<=_seconds)_(?:bucket|count|sum)$/, ""));
  assert.ok(named.length > 20);
  assert.deepEqual(
    named.filter((name) => !reference.includes(`\`${name}\``)),
    [],
  );
});

test("docs: every command line that starts a server is a valid configuration", () => {
  const lines = PAGES.flatMap(({ blocks }) => blocks)
    .filter(({ language }) => language === "sh")
    .flatMap(({ code }) => code.replaceAll("\\\n", " ").split("\n"))
    .filter((line) => /^holdfast --(?!version|help)/.test(line));
  assert.ok(lines.length > 5);
  for (const line of lines) {
    const words = line.replace(/\s+#.*/, "").split(/\s+/);
    assert.doesNotThrow(() => resolveConfig(readCommandLine(words.slice(1)).settings), line);
  }
});

/** A member for one page's examples, with backups if the page restores them. */
async function memberFor(script: string, backups: string): Promise<Server> {
  if (!script.includes(BACKUP_LOCATION)) return await start("holdfast");
  const server = await start("holdfast", { flags: ["--backup-location", backups] });
  const files = (): string[] => readdirSync(backups, { recursive: true, encoding: "utf8" });
  await poll("first backup", () => files().some((name) => name.endsWith(".db")), EXAMPLE_MS_MAX);
  return server;
}

for (const { path, blocks } of PAGES) {
  const marked = blocks.filter(({ marker }) => marker !== undefined);
  if (marked.length === 0) continue;

  const skip = !HAS_CURL && marked.some(({ code }) => code.includes("curl ")) && "needs curl";

  test(`docs: the marked examples of ${path} run`, { skip }, async (t) => {
    const commands = marked.filter(({ language }) => language === "sh");
    const script = commands.map(({ code }) => code).join("");
    const backups = temporaryDirectory("docs-backups");
    const server = await memberFor(script, backups);
    t.after(() => server.dispose());
    const shell = new Shell(temporaryDirectory("docs"));
    const localize = (code: string): string =>
      code
        .replace(DEFAULT_ADDRESS, server.address)
        .replaceAll(BACKUP_LOCATION, backups)
        .replaceAll(NEW_PEER, "127.0.0.1:22380");

    const prelude = `set -ex\nexport ETCDCTL_ENDPOINTS=${server.address}\n`;
    // The restore page starts from a snapshot that the reader already has.
    const save = script.includes("restore snap.db") ? "holdfast ctl snapshot save snap.db\n" : "";
    const result = await shell.run(prelude + save + localize(script), EXAMPLE_MS_MAX);
    assert.equal(result.code, 0, result.stdout + result.stderr);

    for (const { language, code, marker = "" } of marked) {
      if (language === "sh") continue;
      const expected = /^: prints "(.+)"$/.exec(marker)?.[1];
      assert.ok(language === "ts" && expected !== undefined, `cannot run: ${code}`);
      const file = join(shell.directory, "example.mts");
      const program = localize(code)
        .replace(/"holdfast[/-]client"/, JSON.stringify(join(ROOT, "src/clients/client/index.ts")))
        .replace('"holdfast"', JSON.stringify(join(ROOT, "src/index.ts")));
      writeFileSync(file, program);
      const options = { cwd: shell.directory, deadlineMs: EXAMPLE_MS_MAX };
      const { code: exitCode, stdout, stderr } = await run(process.execPath, [file], options);
      assert.equal(exitCode, 0, stderr);
      assert.ok(stdout.includes(expected), stdout);
    }
  });
}
