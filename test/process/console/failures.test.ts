/**
 * Drives every page in Chromium with much data and with failures. The tests share one cluster, one
 * page and a console that was given one endpoint, and run in order.
 */
import assert from "node:assert/strict";
import { after, afterEach, before, describe, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import type { Client } from "#client";
import { AuthClient, grant, READWRITE } from "../../support/harness/auth.ts";
import { BULK_TXN_PUTS, bulkPut } from "../../support/harness/bulk-put.ts";
import { launch, SKIP } from "../../support/harness/chromium.ts";
import { type ClusterMember, ProcessCluster } from "../../support/harness/cluster.ts";
import { Background, holdfastCommand } from "../../support/harness/process.ts";
import { clientOf, consoleOf, inspect, screenshot, userOf, WAIT_MS, WIDE } from "./browser.ts";

const KEYS = 20_000;
const LEASES = 500;
/** The promised five seconds, and two for a busy test machine. */
const NOTICE_MS = 7_000;
/** Each page, with a text that it shows once it has its data. */
const PAGES = {
  Cluster: "The cluster",
  Keys: "app/",
  Changes: "Revision ",
  Usage: "Total",
  Load: "Total",
  Events: "in term",
  Leases: "migrate",
  Users: "Roles",
  Fleet: "No fleet",
  Guards: "No guards",
  Subnets: "No subnets",
};
const OPEN_FLEET = `history.pushState(null, "", "/fleet"), dispatchEvent(new PopStateEvent("popstate"))`;

describe("console under failures", { skip: SKIP }, () => {
  let cluster: ProcessCluster;
  /** Two members that were followers at the start. The console was given only the first. */
  let given: ClusterMember;
  let second: ClusterMember;
  let browser: Browser;
  let page: Page;
  let client: Client;
  let server: Background;
  let url: string;
  const pageErrors: string[] = [];
  const { see, press, follow, closed } = userOf(() => page);
  const stored = async (key: string) => (await client.kv.get(key)).kvs[0]?.value.toString();
  const lost = (peer: string) =>
    page.getByText(`No contact with ${peer} since`).waitFor({ timeout: NOTICE_MS });
  const recovered = async () => {
    await page.locator(".contact").waitFor({ state: "detached" });
    await page.locator(".stale").first().waitFor({ state: "detached" });
  };
  const visitAll = async (check: (name: string, text: string) => Promise<unknown>) => {
    for (const [name, text] of Object.entries(PAGES)) {
      // Without agents, the navigation has no link to this page.
      await (name === "Fleet" ? page.evaluate(OPEN_FLEET) : follow(name));
      await see(name, "h1");
      await check(name, text);
    }
  };

  before(async () => {
    browser = await launch();
    const flags = ["--bcrypt-cost", "4", "--max-txn-ops", String(BULK_TXN_PUTS)];
    cluster = await ProcessCluster.start("holdfast", { members: 3, flags });
    client = clientOf(cluster.addresses);
    [given, second] = (await cluster.followers()) as [ClusterMember, ClusterMember];
    const { program, args } = holdfastCommand();
    const own = ["--listen=127.0.0.1:0", `--endpoints=${given.address}`, "--allow-writes"];
    server = new Background(program, [...args, "console", ...own]);
    // 7 000 keys in 70 directories of growing size, and 13 000 in one directory.
    await bulkPut(given.clientUrl, KEYS, (at) =>
      at < 7_000
        ? { key: `app/d${10 + (at % 70)}/${at}`, value: Buffer.alloc(5 * (1 + (at % 70)), "v") }
        : { key: `cache:a:${10_000 + at}`, value: Buffer.from("x") },
    );
    const ids = Array.from({ length: LEASES }, (_, at) => BigInt(at + 1));
    await Promise.all(ids.map((id) => client.lease.grant(3_600, { id })));
    for (const key of ["migrate/1f4", "jobs/1f3", "jobs/nightly/1f2", "svc/api/1", "svc/api/2"]) {
      const lease = BigInt(`0x${key.split("/").at(-1)}`);
      await client.kv.put(key, key.startsWith("svc") ? "10.0.0.1:80" : "", { lease });
    }
    await server.until((text) => text.includes("\n"), WAIT_MS);
    [url = ""] = /http\S+/.exec(server.stdout) ?? [];
    page = await browser.newPage({ viewport: WIDE });
    page.setDefaultTimeout(WAIT_MS);
    page.on("pageerror", ({ message }) => pageErrors.push(message));
    await page.goto(url);
  });

  afterEach(() => assert.deepEqual(pageErrors.splice(0), []));

  after(async () => {
    await browser?.close();
    await server?.end("SIGKILL");
    client?.close();
    await cluster?.dispose();
  });

  test("console: 20 000 keys and 500 leases → every page loads, and totals cover everything", async () => {
    await visitAll(async (name, text) => {
      await see(text, "main");
      await screenshot(page, `large-${name}`);
    });
    await follow("Leases");
    for (const row of [
      /^migrate\s*lease 1f4\s*0/,
      /^jobs\s*lease 1f3\s*0/,
      /^jobs\/nightly\s*lease 1f2\s*0/,
    ]) {
      await see(row, "[aria-label=Locks]");
    }
    assert.equal(await page.locator("[aria-label=Locks] tbody tr").count(), 3);
    await page.goto(`${url}/usage?prefix=app/`);
    await see(/^Total\s*7,000/, "table");
    await see(/^All others\s*2,000/, "table");
    const names = await page.locator("tbody a").allTextContents();
    assert.deepEqual(
      names,
      Array.from({ length: 50 }, (_, at) => `app/d${79 - at}/`),
    );
    await page.goto(`${url}/usage?prefix=cache%3a`);
    await follow("cache:a:");
    await see(/^All others\s*12,950/, "table");
  });

  test("console: a link scrolls to its key, and a search stays current and survives a format", async () => {
    for (const key of ["cache:a:17090", "cache:a:29000"]) {
      await page.goto(`${url}/keys?prefix=cache%3a&key=${encodeURIComponent(key)}`);
      const isInView = `(row => row?.getBoundingClientRect().bottom < innerHeight)(document.querySelector('.row[aria-current=true]'))`;
      await page.locator(".row[aria-current=true]", { hasText: key }).waitFor();
      assert.equal(await page.evaluate(isInView), true);
    }
    await screenshot(page, "linked");
    await page.goto(`${url}/keys?contains=needle&rev=x`);
    await see("Found 0 in 20,005 keys");
    await see("revision is not valid");
    await client.kv.put("zoo/needle", "sharp");
    await follow("zoo/needle");
    await follow("Hex");
    await see("73 68 61", ".value");
    await see("Found 1 in 20,006 keys");
  });

  test("console: Back closes a dialog, and a mistaken delete is found and undone", async () => {
    await page.goto(`${url}/keys?prefix=app/`);
    await page.locator(".row", { hasText: "d10/" }).click();
    await press("Delete prefix");
    await see("This deletes 100 keys");
    await page.goBack();
    await closed();
    const { revision } = (await client.kv.delete("app/d11/", { prefix: true })).header;
    await client.kv.put("app/d11/later", "password=hunter2");
    await follow("Changes");
    await see("looks like a secret");
    assert.doesNotMatch(await page.content(), /hunter2/);
    const change = page.locator("li", {
      hasText: `Revision ${revision} 100 keys deleted · between`,
    });
    await change.waitFor();
    await inspect(page, "changes");
    await change.getByRole("button", { name: "Undo…" }).click();
    await press("Undo 100 keys");
    await see("100 created, 0 changed, 0 deleted, 0 skipped", ".outcome");
    assert.equal((await client.kv.get("app/d11/", { prefix: true, countOnly: true })).count, 101);
  });

  test("console: a draft survives Escape, Back and a conflict, and a lost response ends as saved", async () => {
    const draft = () => page.locator("textarea").inputValue();
    await page.goto(`${url}/keys?prefix=zoo/`);
    await follow("needle");
    await press("Edit");
    await page.locator("textarea").fill("mine");
    await page.keyboard.press("Escape");
    await press("Edit");
    assert.equal(await draft(), "mine");
    await page.goBack();
    await client.kv.put("zoo/needle", "theirs");
    await follow("needle");
    await press("Edit");
    await press("Review changes");
    await press("Save");
    await see("theirs", "dialog .other");
    await screenshot(page, "conflict");
    await page.route("**/api/put", (route) => route.fetch().then(() => route.abort()), {
      times: 1,
    });
    await press("Overwrite");
    await see("Saved zoo/needle", ".outcome");
    assert.equal(await stored("zoo/needle"), "mine");
    await press("New key");
    await page.locator("dialog input").fill("zoo/proxied");
    await press("Review changes");
    const timedOut = { status: 504, json: { message: "The upstream server timed out" } };
    await page.route("**/api/put", (route) => route.fetch().then(() => route.fulfill(timedOut)), {
      times: 1,
    });
    await press("Save");
    await see("Saved zoo/proxied", ".outcome");
    await press("New key");
    await page.locator("dialog input").fill("zoo/needle");
    await press("Review changes");
    await press("Save");
    await see("The key exists already", "dialog");
    await press("Keep editing");
    await page.locator("dialog input").fill("zoo/large");
    await page.locator("textarea").evaluate((area) => {
      area.hidden = true;
      area.value = "x".repeat(1_700_000);
      area.dispatchEvent(new Event("input"));
    });
    await press("Review changes");
    await press("Save");
    await see("The value is too large. Shorten it", "dialog");
    await press("Cancel");
  });

  test("console: a tab becomes visible again → its data is marked until it has loaded", async () => {
    await follow("Cluster");
    await see("The cluster is healthy");
    const held = Promise.withResolvers<void>();
    await page.route("**/api/cluster", (route) => held.promise.then(() => route.continue()));
    await page.evaluate('document.dispatchEvent(new Event("visibilitychange"))');
    await page.getByText("Out of date since").waitFor({ timeout: NOTICE_MS }).finally(held.resolve);
    await recovered();
    await page.unrouteAll({ behavior: "wait" });
  });

  test("console: a frozen console → every page says so, and recovers", async () => {
    await follow("Cluster");
    await see("The cluster is healthy");
    server.send("SIGSTOP");
    await lost("the console");
    await see("Out of date since");
    await screenshot(page, "frozen-console");
    await visitAll(() => lost("the console"));
    server.send("SIGCONT");
    await recovered();
    await see(PAGES.Subnets);
  });

  test("console: its only endpoint freezes → every page works through the other members", async () => {
    await page.goto(`${url}/keys?prefix=zoo/`);
    await see("needle", ".rows");
    given.pause();
    const others = clientOf(cluster.addresses.filter((one) => one !== given.address));
    await others.kv.put("zoo/new", "").finally(() => others.close());
    await see("new", ".rows");
    await visitAll((_, text) => see(text, "main"));
  });

  test("console: a lost quorum → every page says so, and a delete is followed to its end", async () => {
    await page.goto(`${url}/keys?key=zoo/new`);
    await press("Delete");
    second.pause();
    await press("Delete 1 key");
    await press("Close");
    await lost("the cluster");
    await see("Out of date since");
    await see("Outcome unknown: Delete zoo/new");
    const banner = () => page.getByText("No contact with the cluster since").textContent();
    const atFirst = await banner();
    await page.route("**/api/contact", (route) => route.abort());
    await lost("the console");
    await page.unroute("**/api/contact");
    await lost("the cluster");
    assert.equal(await banner(), atFirst);
    const later = await browser.newPage();
    await later.goto(url);
    assert.equal(await later.getByText("No contact with the cluster since").textContent(), atFirst);
    await later.close();
    await screenshot(page, "no-quorum-keys");
    await visitAll(() => lost("the cluster"));
    await follow("Events");
    await see("The cluster lost its quorum");
    await follow("Cluster");
    await see(/quorum|no leader/, ".summary.error");
    await screenshot(page, "no-quorum");
    given.resume();
    second.resume();
    await recovered();
    // The leader may or may not have kept the delete that it could not commit.
    const again = page.getByRole("button", { name: "Send again" });
    await again.dispatchEvent("click", {}, { timeout: 500 }).catch(() => see("Deleted zoo/new"));
    await see("Deleted zoo/new");
    assert.equal(await stored("zoo/new"), undefined);
    await follow("Events");
    await see("The cluster has a quorum again");
    await see("The console's reads work again");
    await screenshot(page, "outage-events");
  });

  test("console: a user with few rights → sees its own data, and what each page lacks", async (t) => {
    const [frozen, killed] = (await cluster.followers()) as [ClusterMember, ClusterMember];
    const admin = new AuthClient((await cluster.leader()).address);
    await admin.addUser("ann");
    await admin.must(grant("ann", READWRITE, "jobs/", "jobs0"));
    await admin.enable();
    admin.close();
    const team = await consoleOf(cluster.addresses, {
      auth: { mode: "cluster" },
      allowsWrites: true,
    });
    t.after(() => team.close());
    await page.goto(team.url);
    await see("Log in to Holdfast");
    await page.keyboard.type("ann");
    await page.getByLabel("Password").fill("ann-secret");
    await press("Log in");
    await see("ann", "header");
    const texts = {
      Cluster: "Members",
      Events: "observed since",
      Leases: "jobs/nightly",
      Fleet: PAGES.Fleet,
    };
    await visitAll(async (name) => {
      await see(texts[name] ?? "Permission denied", "main");
      await screenshot(page, `limited-${name}`);
      assert.equal(await page.getByText(/Make leader|migrate/).count(), 0);
    });
    await follow("Changes");
    await follow("jobs/");
    await see("jobs/1f3", ".changes");

    const logIn = async () => {
      const body = JSON.stringify({ name: "ann", secret: "ann-secret" });
      const init = { method: "POST", headers: { origin: team.url }, body };
      return await (await fetch(`${team.url}/api/login`, init)).text();
    };
    frozen.pause();
    for (let count = 0; count < 6; count += 1) assert.match(await logIn(), /"session"/);
    await killed.kill();
    assert.match(await logIn(), /no quorum/);
    frozen.resume();
  });
});
