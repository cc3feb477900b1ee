import assert from "node:assert/strict";
import dns from "node:dns/promises";
import { test } from "node:test";
import { lookupSrv, type ResolverConfig, searchNames } from "./srv-lookup.ts";

function config(file: string, more: Partial<ResolverConfig> = {}): ResolverConfig {
  return { file, env: {}, hostname: "db1", ...more };
}

test("searchNames: follows search, domain, ndots and their overrides", () => {
  const cases: [string, ResolverConfig, string][] = [
    ["a.b", config(""), "a.b"],
    ["a.b", config("search x y. # z"), "a.b a.b.x a.b.y"],
    ["a.b", config("search x\noptions edns0 ndots:5"), "a.b.x a.b"],
    ["a.b.", config("search x\noptions ndots:5"), "a.b."],
    ["a", config("search x\ndomain y\n;search z"), "a.y a"],
    ["a.b", config("search ."), "a.b"],
    ["a.b", config("", { hostname: "db1.lan" }), "a.b a.b.lan"],
    ["a.b", config("search x", { env: { LOCALDOMAIN: "y", RES_OPTIONS: "ndots:2" } }), "a.b.y a.b"],
  ];
  for (const [name, given, expected] of cases) {
    assert.equal(searchNames(name, given).join(" "), expected, given.file);
  }
});

test("lookupSrv: takes the first name with records, and stops at a timeout", async (t) => {
  t.mock.method(dns, "resolveSrv", async (name: string) => {
    if (name.endsWith(".y")) return [`${name}.`, ""].map((target) => ({ name: target, port: 1 }));
    throw Object.assign(new Error(name), { code: name === "slow.x" ? "ETIMEOUT" : "ENOTFOUND" });
  });
  const searching = (domains: string) => config("", { env: { LOCALDOMAIN: domains } });
  assert.deepEqual(await lookupSrv("a", searching("x y")), [{ name: "a.y", port: 1 }]);
  await assert.rejects(lookupSrv("a.b", searching("x z")), { message: "a.b" });
  await assert.rejects(lookupSrv("slow", searching("x y")), { code: "ETIMEOUT" });
});
