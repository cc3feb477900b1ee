import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { fakeLogger } from "#fakes";
import { findingText } from "#runbook";
import { temporaryDirectory } from "../../../../test/support/harness/process.ts";
import { ExpectedPods } from "./expected-pods.ts";

test("ExpectedPods: the fleet lacks a listed pod → reported, until it joins or is taken off", async () => {
  const path = `${temporaryDirectory("pods")}/pods`;
  const pods = new ExpectedPods(path, fakeLogger());
  const foundWith = async (...names: string[]): Promise<string> => {
    await pods.refresh();
    const hosts = names.map((name) => ({ name }));
    const found = pods.findings(hosts, { runner: "pod", isFleet: true, namespace: "prod" });
    return found.map(findingText).join();
  };
  assert.equal(await foundWith("db-0"), "");
  writeFileSync(path, "db-0\ndb-1\n");
  assert.match(await foundWith("db-0"), /^db-1: .*`kubectl describe pod db-1 --namespace=prod`/);
  assert.equal(await foundWith("db-0", "db-1"), "");
  writeFileSync(path, "db-0\n");
  assert.equal(await foundWith("db-0"), "");
});
