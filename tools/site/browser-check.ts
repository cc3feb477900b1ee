/** Checks the built site in Chromium, at a phone's width. `npm run docs -- --check` runs it. */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { launch, SKIP } from "../../test/support/harness/chromium.ts";
import { OUTPUT } from "./paths.ts";
import { serve } from "./serve.ts";

if (SKIP !== false) throw new Error(SKIP);

const PATHS = globSync("**/*.html", { cwd: OUTPUT, exclude: ["404.html"] });
const htmlOf = (path: string): string => readFileSync(join(OUTPUT, path), "utf8");

const server = await serve();
const browser = await launch();
const options = { baseURL: server.resolvedUrls!.local[0]!, viewport: { width: 375, height: 800 } };
after(async () => {
  await browser.close();
  await server.close();
});

test("site: search finds a page of the manual, and an export of the client", async () => {
  const page = await browser.newPage(options);
  await page.goto("/");
  for (const [query, path] of [
    ["quorum loss", "/operating/recovery.html#quorum-loss"],
    ["pagination", "/start/languages.html#pagination"],
    ["python client", "/start/languages.html#python-client"],
    ["LockLostError", "/api/classes/LockLostError.html"],
  ] as const) {
    // The button works only once Vue has taken over the page.
    await page.waitForFunction(() => "__vue_app__" in document.querySelector("#app")!);
    await page.getByRole("button", { name: "Search", exact: true }).click();
    await page.locator("#localsearch-input").fill(query);
    await page.locator(`a.result[href^="${path}"]`).first().click();
    await page.waitForURL((url) => (url.pathname + url.hash).startsWith(path));
  }
});

test("site: a search for a flag or a common task finds it first", async () => {
  const page = await browser.newPage(options);
  await page.goto("/");
  await page.waitForFunction(() => "__vue_app__" in document.querySelector("#app")!);
  await page.getByRole("button", { name: "Search", exact: true }).click();
  const flags = `data-dir wal-dir listen-client-urls initial-cluster initial-cluster-state cert-file
    trusted-ca-file quota-backend-bytes auto-compaction-mode election-timeout heartbeat-interval
    log-level backup-location cluster-secret-file memory-limit name join`.split(/\s+/);
  const wrong: string[] = [];
  for (const [query, path] of [
    ...flags.map((flag) => [`--${flag}`, `/reference/flags.html#--${flag}`] as const),
    ["how to restore a backup", "/operating/recovery.html#restore"],
    ["add a member", "/operating/cluster.html#add-a-member"],
    ["getting started", "/#getting-started"],
  ] as const) {
    await page.locator("#localsearch-input").fill(query);
    const first = page.locator("li:first-child > a.result");
    const found = first.and(page.locator(`[href^="${path}"]`)).waitFor({ timeout: 10_000 });
    await found.catch(async () => wrong.push(`${query}: ${await first.getAttribute("href")}`));
  }
  assert.deepEqual(wrong, []);
});

test("site: a link to a section below a diagram lands on that section", async () => {
  const page = await browser.newPage({ ...options, viewport: { width: 1280, height: 800 } });
  const path = "operating/recovery.html";
  const [, id] = /<h2 id="(.*?)"/.exec(htmlOf(path).split('class="diagram"').at(-1)!)!;
  await page.goto(`/${path}#${id}`);
  await page.waitForFunction(() => document.querySelector("pre.diagram") === null);
  const { y } = (await page.locator(`[id="${id}"]`).boundingBox())!;
  assert.ok(y > 0 && y < 200, `the heading is at ${y} px`);
});

test("site: a wrong address gives a page that leads to the contents", async () => {
  const page = await browser.newPage(options);
  assert.equal((await page.goto("/operating/nothing.html"))?.status(), 404);
  await page.getByRole("link", { name: "go to the contents" }).click();
  await page.getByRole("heading", { name: "Getting started" }).waitFor();
});

test("site: every diagram is drawn, in light and in dark colors", async () => {
  const paths = PATHS.filter((path) => htmlOf(path).includes('class="diagram"'));
  assert.notDeepEqual(paths, []);
  const page = await browser.newPage(options);
  page.on("console", (message) => console.error(`${page.url()}: ${message.text()}`));
  for (const path of paths) {
    await page.emulateMedia({ colorScheme: "light" });
    await page.goto(path);
    await page.waitForFunction(() => document.querySelector("pre.diagram") === null);
    const light = await page.locator(".diagram > svg").last().getAttribute("id");
    await page.emulateMedia({ colorScheme: "dark" });
    await page.locator(`#${light}`).waitFor({ state: "detached" });
    const width = await page.evaluate(() => document.documentElement.scrollWidth);
    assert.equal(width, options.viewport.width, path);
  }
});

test("site: a line break in a page does not join a link to the code beside it", () => {
  const isJoined = (path: string): boolean => /<\/a><code>|<\/code><a href/.test(htmlOf(path));
  assert.deepEqual(
    PATHS.filter((path) => !path.startsWith("api/") && isJoined(path)),
    [],
  );
});

for (const viewport of [options.viewport, { width: 1280, height: 800 }])
  test(`site: no page, table or command is wider than a window of ${viewport.width} px`, async () => {
    const page = await browser.newPage({ ...options, viewport, javaScriptEnabled: false });
    await page.goto("/");
    const tooWide: string[] = [];
    for (const path of PATHS) {
      // All pages share one layout, and replacing the content is much faster than navigating.
      const width = await page.evaluate((html) => {
        const next = new DOMParser().parseFromString(html, "text/html");
        document.querySelector("main")!.replaceWith(next.querySelector("main")!);
        const cut = [...document.querySelectorAll("table, .language-sh pre")].map(
          (block) => block.scrollWidth - block.clientWidth,
        );
        return document.documentElement.scrollWidth + Math.max(0, ...cut);
      }, htmlOf(path));
      if (width > viewport.width) tooWide.push(`${path}: ${width} px`);
    }
    assert.deepEqual(tooWide, []);
  });
