/**
 * Drives every view in Chromium. The tests share one cluster of three members and one page, and run
 * in order. They use the browser bundle in dist/, so `npm run build` comes first.
 */
import assert from "node:assert/strict";
import { after, afterEach, before, describe, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { REGISTRY_PREFIX_DEFAULT, registryKeys } from "#client/guard";
import { type Client, op } from "#client";
import type { ConsoleOptions, RunningConsole } from "#console";
import { HOLDFAST_VERSION } from "#server/version";
import { AuthClient, grant, READ } from "../../support/harness/auth.ts";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { poll } from "../../support/harness/process.ts";
import { launch, SKIP } from "../../support/harness/chromium.ts";
import { clientOf, consoleOf, inspect, userOf, WAIT_MS, WIDE } from "./browser.ts";

const KEYS = registryKeys(REGISTRY_PREFIX_DEFAULT);

describe("console", { skip: SKIP }, () => {
  let cluster: ProcessCluster;
  let browser: Browser;
  let page: Page;
  let client: Client;
  let url: string;
  const consoles: RunningConsole[] = [];
  const pageErrors: string[] = [];

  const serve = async (options: Partial<ConsoleOptions>) => {
    const running = await consoleOf(cluster.addresses, options);
    consoles.push(running);
    return running.url;
  };
  const { see, press, follow, closed } = userOf(() => page);
  const stored = async (key: string) => (await client.kv.get(key)).kvs[0]?.value.toString();

  before(async () => {
    // One at a time: if either fails, `after` must know the other, or the process never exits.
    browser = await launch();
    cluster = await ProcessCluster.start("holdfast", { members: 3, flags: ["--bcrypt-cost", "4"] });
    client = clientOf(cluster.addresses);
    url = await serve({ allowsWrites: true });
    page = await browser.newPage({ viewport: WIDE });
    page.setDefaultTimeout(WAIT_MS);
    page.on("pageerror", ({ message }) => pageErrors.push(message));
    page.on("console", (message) => {
      if (/Content Security Policy|Trusted/.test(message.text())) pageErrors.push(message.text());
    });
  });

  afterEach(() => assert.deepEqual(pageErrors.splice(0), []));

  after(async () => {
    await browser?.close();
    await Promise.all(consoles.map((running) => running.close()));
    client?.close();
    await cluster?.dispose();
  });

  test("console: shows an empty store as such, and new keys appear without a reload", async () => {
    await page.goto(`${url}/keys`);
    await see("The store is empty");
    await client.kv.put("app/config", '{"replicas":3,"image":"shop:1.4"}');
    await client.kv.put("app/db/password", "hunter2");
    await see("2 keys", ".row");
  });

  test("console: a key can be selected by keyboard, and its value and history update live", async () => {
    await page.getByLabel("Prefix").first().fill("app/");
    await page.keyboard.press("Enter");
    await page.locator(".row", { hasText: "db/" }).focus();
    await page.keyboard.press("ArrowUp");
    await page.keyboard.press("Enter");
    await see('"replicas": 3', ".value");
    await client.kv.put("app/config", '{"replicas":5,"image":"shop:1.4"}');
    await see('"replicas": 5', ".value");
    await see('"replicas": 3', "del");
    await see(/^5$/, "ins mark");
    await inspect(page, "keys");
    await follow("YAML");
    await see("replicas: 5", ".value");
    await follow("Revision 2");
    await see("replicas: 3", ".value");
    await see("1 key", ".browser > section > header");
  });

  test("console: an edit shows its diff and fails after a concurrent write; a revert restores the value", async () => {
    await page.goto(`${url}/keys?prefix=app/&key=app/config`);
    const edit = async (value: string) => {
      await press("Edit");
      await page.locator("textarea").fill(value);
      await press("Review changes");
      await see(`+ ${value}`, "dialog");
    };
    await edit("mine");
    await client.kv.put("app/config", "theirs");
    await see("theirs", ".value");
    await press("Save");
    await see("Conflict", "dialog");
    await inspect(page, "edit");
    assert.equal(await stored("app/config"), "theirs");
    await see("- theirs", "dialog");
    await press("Overwrite");
    await see("mine", ".value");
    await press("Revert to this");
    await see("+ theirs", "dialog");
    await press("Revert");
    await closed();
    await see("Reverted app/config");
    assert.equal(await stored("app/config"), "theirs");
  });

  test("console: a secret is not sent to the browser until the user asks for it", async () => {
    // The previous page may still be reloading its own key.
    const response = page.waitForResponse(
      (one) =>
        one.url().endsWith("/api/key") && one.request().postDataJSON().key === "app/db/password",
    );
    await page.goto(`${url}/keys?prefix=app/db/&key=app/db/password`);
    assert.doesNotMatch(await (await response).text(), /hunter2/);
    await press("Reveal");
    await see("hunter2", ".value");
  });

  test("console: markup, control characters and binary data are shown as plain text", async () => {
    const markup = '<img src=x onerror="document.title=1">';
    await client.kv.put(`odd/${markup}&key=%41#`, `<script>document.title=1</script>${markup}`);
    await client.kv.put("odd/\u202egpj.exe", "");
    const pod = "k8s\0\x0a\x09\x0a\x02v1\x12\x03Pod\x12\x07\x0a\x05\x0a\x03web";
    await client.kv.put(Buffer.from("odd/\xff\0", "latin1"), pod);
    await page.goto(`${url}/keys?prefix=odd/`);
    await see("\\xe2\\x80\\xaegpj.exe");
    await follow(`${markup}&key=%41#`);
    await see(`<script>document.title=1</script>${markup}`, ".value");
    assert.equal(await page.locator("main img, main script").count(), 0);
    await follow("\\xff\\x00");
    await see(/kind: Pod\s+metadata:\s+name: web/, ".value");
  });

  test("console: deleting a prefix shows the key count, and never deletes keys written after they were counted", async () => {
    await press("Delete prefix");
    await see("This deletes 3 keys");
    await client.kv.put("odd/late", "");
    await press("Delete 3 keys");
    await see("Conflict", "dialog");
    await press("Delete 4 keys");
    await see("No key begins with this prefix");
    assert.equal(await stored("app/config"), "theirs");
  });

  test("console: an undo shows its preview, and keeps what is written after it", async () => {
    await client.kv.put("shop/price", "10");
    await client.kv.put("shop/stock", "3");
    const { revision } = (await client.kv.put("shop/title", "Socks")).header;
    await client.kv.delete("shop/s", { rangeEnd: "shop/z" });
    await client.kv.put("shop/price", "0");
    await client.kv.put("shop/junk", "");
    await page.goto(`${url}/keys?prefix=shop/&rev=${revision}`);
    await press("Undo to this revision");
    await see("2 to create, 1 to change, 1 to delete", "dialog");
    await inspect(page, "undo");
    await page.getByLabel("Only bring back deleted keys").check();
    await see("2 to create, 0 to change, 0 to delete", "dialog");
    await client.kv.put("shop/stock", "theirs");
    await press("Undo 2 keys");
    await see("1 created, 0 changed, 0 deleted, 1 skipped", ".outcome");
    const values = () =>
      Promise.all(["price", "stock", "title"].map((key) => stored(`shop/${key}`)));
    assert.deepEqual(await values(), ["0", "theirs", "Socks"]);
    await page.goto(`${url}/keys?prefix=shop/&key=shop/price`);
    await press("Undo directory to this");
    await press("Undo 4 keys");
    await see("0 created, 1 changed, 3 deleted", ".outcome");
    await inspect(page, "undone");
    assert.deepEqual(await values(), ["10", undefined, undefined]);
    await client.kv.delete("shop/price");
  });

  test("console: a long key list scrolls to its end and back with a bounded number of rows", async () => {
    for (let hundred = 10; hundred < 16; hundred += 1) {
      const success = Array.from({ length: 100 }, (_, at) =>
        op.put(`jobs/${hundred * 100 + at}`, "x"),
      );
      await client.kv.commit({ compare: [], success, failure: [] });
    }
    await page.goto(`${url}/keys?prefix=jobs/`);
    await see("1000", ".rows");
    await poll(
      "the last key",
      async () => {
        await page.evaluate('document.querySelector(".rows").scrollTop += 1500');
        return (await page.locator(".row", { hasText: "1599" }).count()) === 1;
      },
      WAIT_MS,
    );
    assert.ok((await page.locator(".row").count()) <= 300);
    await page.evaluate('document.querySelector(".rows").scrollTop = 0');
    await see("1000", ".rows");
  });

  test("console: the search finds part of a name, and goes on where it paused", async () => {
    await page.goto(`${url}/keys`);
    await page.getByLabel("Name contains").fill("s/1");
    await press("Search");
    await see("jobs/1099", ".rows");
    await follow("Search further");
    await follow("jobs/1100");
    await see("x", ".value");
    await see("jobs/1199", ".rows");
    await inspect(page, "search");
  });

  test("console: the usage view sums up each prefix", async () => {
    await follow("Usage");
    await see(/^jobs\/\s*600\s*6\.0 kB\s*600$/, "table");
    await inspect(page, "usage");
  });

  test("console: the load view shows clients and prefixes, and markup in a key as text", async () => {
    await client.kv.put("<img src=x>/a", "1");
    await follow("Load");
    await see("127.0.0.1", "table");
    await follow("By prefix");
    await follow("5 min");
    await follow("In/s");
    await see("In/s ↓", "table");
    await see("<img src=x>/", "table");
    await inspect(page, "load");
    await client.kv.delete("<img src=x>/a");
  });

  test("console: a compacted revision is shown as compacted", async () => {
    await client.kv.compact((await client.kv.get("x")).header.revision);
    await page.goto(`${url}/keys?rev=2`);
    await see("Revision compacted");
    await page.goto(`${url}/keys?key=app/config`);
    await see("Earlier versions have been compacted");
  });

  test("console: the leases view shows a lock's holder and its waiters", async () => {
    for (const id of [0xb2n, 0xa1n]) {
      await client.lease.grant(3_600, { id });
      await client.kv.put(`deploy/${id.toString(16)}`, "", { lease: id });
    }
    await follow("Leases");
    await see(/^deploy\s*lease b2\s*1\s*deploy\/b2$/, "[aria-label=Locks]");
    await client.kv.put("scheduler/a1", "web-7", { lease: 0xa1n });
    await client.kv.put("vault/a1", "password=hunter2", { lease: 0xa1n });
    await see(/^scheduler\s*web-7\s*1/, "[aria-label=Elections]");
    await see(/^vault\s*•+ \(looks like a secret/, "[aria-label=Elections]");
    await inspect(page, "leases");
  });

  test("console: the guards view shows how many guards have confirmed a configuration switchover", async () => {
    const register = (name: string, revision: number) => {
      const guard = { name, key: "app/config", isPrefix: false, method: "watch", state: "running" };
      const timing = { maxStaleMs: 5_000, stopMs: 1_000, ignoresChanges: false, revision };
      return client.kv.put(KEYS.guards + name, JSON.stringify({ ...guard, ...timing }));
    };
    await register("web-1", 9);
    await register("web-2", 8);
    await client.kv.put(KEYS.barrier, '{"revision":9}');
    await follow("Guards");
    await see("1 of 2 guards confirmed");
    await inspect(page, "guards");
    await register("web-2", 9);
    await see("2 of 2 guards confirmed");
  });

  test("console: the subnets view lists flannel's leases", async () => {
    const config = { Network: "10.244.0.0/16", Backend: { Type: "host-gw" } };
    await client.kv.put("/coreos.com/network/config", JSON.stringify(config));
    const lease = JSON.stringify({ PublicIP: "192.0.2.7", BackendType: "host-gw" });
    await client.kv.put("/coreos.com/network/subnets/10.244.3.0-24", lease, { lease: 0xa1n });
    await follow("Subnets");
    await see(/10\.244\.3\.0\/24\s*192\.0\.2\.7/, "table");
    await inspect(page, "subnets");
  });

  test("console: the fleet view is hidden without agents, and otherwise shows the fleet's status", async () => {
    assert.equal(await page.getByRole("link", { name: "Fleet" }).count(), 0);
    await page.goto(`${url}/fleet`);
    await see("No fleet");
    const host = { name: "h1", zone: "a", version: "0.1.0", role: "leader", health: "healthy" };
    const hosts = [host, { ...host, name: "h2", role: "voter", health: "down" }];
    const plan = { state: "blocked", text: "h2 is down and there is no standby" };
    const fleet = { size: 3, healthyVoters: 2, standbys: 0, plan, hosts, events: [] };
    await page.route("**/api/fleet", (route) => route.fulfill({ json: { fleet } }));
    await see(plan.text);
    await inspect(page, "fleet");
    await page.unrouteAll();
  });

  test("console: the cluster view transfers leadership, and updates when the new leader dies", async () => {
    await follow("Cluster");
    await see("The cluster is healthy and can tolerate 1 member failure.");
    for (const address of cluster.addresses) await see(address, "[aria-label=Members]");
    await see(`${HOLDFAST_VERSION}etcd API`, "[aria-label=Members]");
    await poll(
      "the latency of writes through the JSON gateway",
      async () => {
        const put = { method: "POST", body: JSON.stringify({ key: btoa("latency") }) };
        await (await fetch(`${cluster.member(0).clientUrl}/v3/kv/put`, put)).text();
        const chart = page.locator(".card", { hasText: "Request latency" });
        return /Writes \d/.test((await chart.textContent()) ?? "");
      },
      WAIT_MS,
    );
    await inspect(page, "cluster");
    const [target] = await cluster.followers();
    assert.ok(target);
    const row = page.getByRole("row").filter({ has: page.getByText(target.name, { exact: true }) });
    await row.getByRole("button").click();
    await press("Move leader");
    await row.getByText("leader", { exact: true }).waitFor();
    const id = (await target.id()).toString(16);
    await target.kill();
    await row.getByText("unreachable").waitFor();
    await see("The cluster is degraded and cannot tolerate a member failure.");
    await see(`holdfast ctl member replace ${id}`, ".notice");
    await see(target.name, ".host.error");
    await see("1 symptom", ".notice");
    await inspect(page, "degraded");
    await follow("Events");
    await see(`${target.name} stopped responding`);
    await see(`${(await cluster.leader()).name} was elected leader`);
    await inspect(page, "events");
  });

  test("console: a login uses the cluster's users and their permissions", async () => {
    const login = async (password: string) => {
      await page.getByLabel("User").fill("ann");
      await page.getByLabel("Password").fill(password);
      await page.keyboard.press("Enter");
    };
    await page.goto(`${await serve({ auth: { mode: "cluster" } })}/keys`);
    await login("anything");
    await see("The cluster has authentication disabled");
    const admin = new AuthClient((await cluster.leader()).address);
    await admin.addUser("ann");
    await admin.must(grant("ann", READ, "app/", "app0"));
    const other = await browser.newPage({ viewport: WIDE });
    await other.goto(`${url}/users`);
    for (const text of ["Authentication is off", "read: the prefix app/"]) {
      await other.getByText(text).waitFor({ timeout: WAIT_MS });
    }
    await inspect(other, "users");
    await other.close();
    await admin.enable();
    admin.close();
    await login("wrong");
    await see("The user name or password is wrong");
    await inspect(page, "login");
    await login("ann-secret");
    await see("Your user does not have this permission");
    await inspect(page, "denied");
    await follow("Users");
    await see("it needs the role root");
    await follow("Cluster");
    await see("The cluster is degraded");
    await follow("Keys");
    await page.getByLabel("Prefix").first().fill("app/");
    await press("Search");
    await follow("config");
    await see("theirs", ".value");
    assert.equal(await page.getByRole("button", { name: "Edit" }).count(), 0);
    await press("Log out");
    await see("Log in to Holdfast");
  });

  test("a console without credentials says so instead of reporting members as down", async () => {
    await page.goto(url);
    await see("Start the console with --user or --auth cluster");
  });
});
