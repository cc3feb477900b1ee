import assert from "node:assert/strict";
import { test } from "node:test";
import { bypassesProxy } from "../outbound.ts";

function check(url: string, direct: readonly string[], proxied: readonly string[]): void {
  const lists = [...direct, ...proxied];
  assert.deepEqual(
    lists.filter((list) => bypassesProxy(new URL(url), list)),
    direct,
  );
}

test("bypassesProxy: a name → matched by its domains, at whole labels", () => {
  check(
    "https://store.corp.test",
    ["corp.test", ".corp.test", "*.corp.test", "a, CORP.test.", "a corp.test", "*", "test:443"],
    ["", ",", ".", "orp.test", "a.store.corp.test", "corp.test:80", "10.0.0.0/8", "store"],
  );
  check("http://corp.test.:9000", [".corp.test", "corp.test:9000"], ["*.corp.test", "test:80"]);
});

test("bypassesProxy: an address → matched by itself or its block", () => {
  check(
    "http://10.1.2.3:9000",
    ["10.1.2.3", "10.1.2.3:9000", "10.0.0.0/8", "10.1.2.2/31", "10.1.1.9-10.1.2.3"],
    ["2.3", "10.1.2.30", "10.1.2.0/31", "10.1.2.3/33", "10.1.2.3/x", "::/0", "10.1.2.4-10.1.2.1"],
  );
  check(
    "https://[fd00::1]",
    ["fd00::1", "[fd00::1]", "[fd00::1]:443", "FD00:0::1", "fd00::/8"],
    ["fd00::2", "[fd00::1]:80", "fe00::/8", "0.0.0.0/0"],
  );
  for (const host of ["localhost", "127.0.0.2", "[::1]"]) check(`http://${host}`, [""], []);
});
