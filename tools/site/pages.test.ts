import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { temporaryDirectory } from "../../test/support/harness/process.ts";
import { collectPages, deadLinks, sidebarOf } from "./pages.ts";

function tree(files: Record<string, string>): string {
  const root = temporaryDirectory("site");
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  return root;
}

test("site: links that leave the manual → their targets become pages", () => {
  const pages = collectPages(
    tree({
      "docs/README.md": "[`a`](../bench/#run) `[b](code.md)`",
      "bench/README.md": "[c](run.sh) [d](../docs/README.md)",
      "bench/run.sh": "true\n",
    }),
  );
  assert.equal(pages.get("index.md"), "[`a`](/repository/bench/README.md#run) `[b](code.md)`");
  assert.equal(
    pages.get("repository/bench/README.md"),
    "[c](/repository/bench/run_sh.md) [d](/index.md)",
  );
  assert.match(String(pages.get("repository/bench/run_sh.md")), /```sh\ntrue\n```/);
});

test("site: a link to a missing file or anchor → reported", () => {
  assert.throws(() => collectPages(tree({ "docs/README.md": "[a](b.md)" })), /dead link: b.md/);
  const site = tree({
    "index.html": '<h1 id="top">',
    "a/b.html": '<a href="../#top"><a href="#top"><a class="x" href="c.html">',
  });
  assert.deepEqual(deadLinks(site), ["/a/b.html: #top", "/a/b.html: c.html"]);
});

test("site: the sidebar has the first link of each item in the index", () => {
  const index = "# Manual\n\n## Run\n\n- [`a`](/a.md): see [b](/b.md)\n\n## Prose\n\nText.\n";
  assert.deepEqual(sidebarOf(index), [{ text: "Run", items: [{ text: "a", link: "/a.md" }] }]);
});
