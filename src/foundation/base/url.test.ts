import assert from "node:assert/strict";
import { test } from "node:test";
import { isLoopback, sharesUrl } from "./url.ts";

test("sharesUrl: true only if one URL is in both lists, with the same scheme", () => {
  assert.equal(sharesUrl(["http://a:1", "http://b:1"], ["http://c:1", "http://b:1"]), true);
  assert.equal(sharesUrl(["http://a:1"], ["https://a:1"]), false);
  assert.equal(sharesUrl([], []), false);
});

test("isLoopback: true for localhost and loopback addresses, false for names that resemble them", () => {
  const loopback = ["localhost", "127.0.0.1", "127.255.10.199", "::1", "[::1]"];
  const others = ["", "0.0.0.0", "::", "128.0.0.1", "127.0.0.256", "127.0.0.1.example", "127.a"];
  assert.deepEqual([...loopback, ...others].filter(isLoopback), loopback);
});
