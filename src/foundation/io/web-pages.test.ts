import assert from "node:assert/strict";
import { test } from "node:test";
import { type PageOrigins, refusalOfPage } from "./web-pages.ts";

function isServed(
  headers: Record<string, string>,
  more: { method?: string; isTls?: boolean; allowed?: PageOrigins } = {},
): boolean {
  const { method = "GET", isTls = false, allowed } = more;
  return refusalOfPage({ method, headers, peer: { isTls } }, allowed) === undefined;
}

test("refusalOfPage: a stated origin → refused unless it is provably the server's own", () => {
  const cases: [host: string, origin: string, isTls: boolean, isServed: boolean][] = [
    ["127.0.0.1:2379", "https://x.example", false, false],
    ["127.0.0.1:2379", "http://127.0.0.1:8080", false, false],
    ["127.0.0.1:2379", "null", false, false],
    ["x.example:2379", "http://x.example:2379", false, false],
    ["127.0.0.1:2379", "http://127.0.0.1:2379", false, true],
    ["[::1]:2379", "http://[::1]:2379", false, true],
    ["localhost:2379", "http://localhost:2379", false, true],
    ["db.example:2379", "https://db.example:2379", true, true],
    ["db.example", "http://db.example", true, false],
  ];
  for (const [host, origin, isTls, expected] of cases)
    assert.equal(isServed({ host, origin }, { method: "POST", isTls }), expected, origin);
});

test("refusalOfPage: listed origins, in any case, or * → served (GW-15)", () => {
  const headers = { host: "db.example", origin: "https://ui.example" };
  assert.ok(isServed(headers, { allowed: ["https://UI.example"] }));
  assert.ok(isServed(headers, { allowed: ["*"] }));
  assert.ok(!isServed(headers, { allowed: ["https://x.example"] }));
});

test("refusalOfPage: a page reads from its own DNS name → refused, but not other clients", () => {
  const page = { host: "x.example:2379", "accept-language": "" };
  assert.ok(!isServed(page));
  assert.ok(!isServed(page, { method: "HEAD" }));
  assert.ok(isServed(page, { allowed: ["http://x.example:2379"] }));
  assert.ok(isServed(page, { isTls: true }));
  assert.ok(isServed(page, { method: "POST" }), "Deno's fetch");
  assert.ok(isServed({ ...page, "sec-fetch-mode": "cors" }), "Node's fetch");
  assert.ok(isServed({ host: page.host }));
  assert.ok(isServed({ ...page, host: "10.0.0.1:2379" }));
});

test("refusalOfPage: another site embeds a URL → refused, but a link is followed", () => {
  const from = (site: string, destination: string): boolean =>
    isServed({ host: "localhost:2379", "sec-fetch-site": site, "sec-fetch-dest": destination });
  assert.ok(!from("cross-site", "script"));
  assert.ok(!from("same-site", "object"));
  assert.ok(from("cross-site", "document"));
  assert.ok(from("none", "document"));
});

test("refusalOfPage: a URL to which browsers send no Sec-Fetch-Site → only links and own pages", () => {
  const browser = { host: "10.0.0.1:2379", "accept-language": "en", "user-agent": "Mozilla/5.0" };
  const embedded = { ...browser, referer: "http://x.example/page" };
  assert.ok(!isServed(embedded));
  assert.ok(!isServed(browser), "a page that hides its address");
  assert.ok(isServed(embedded, { allowed: ["http://x.example"] }));
  assert.ok(isServed({ ...embedded, "upgrade-insecure-requests": "1" }), "a link");
  assert.ok(isServed({ ...browser, referer: "http://10.0.0.1:2379/keys" }));
  assert.ok(isServed({ ...browser, "accept-language": "*", "user-agent": "Deno/2.5" }));
});
