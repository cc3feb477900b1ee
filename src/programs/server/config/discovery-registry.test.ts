import assert from "node:assert/strict";
import { test } from "node:test";
import { nextDiscoveryStep, type Registration } from "./discovery-registry.ts";

const row = (host: string, name = host) => ({
  key: `k/${host}`,
  value: `${name}=http://${host}:2380`,
});
const step = (size: string | undefined, ...registrations: Registration[]) =>
  nextDiscoveryStep({ token: "t", size, registrations }, row("a"));

test("discovery: a free place → registers, waits, and bootstraps with the first to register", () => {
  assert.deepEqual(step("2", row("b")), { kind: "register" });
  assert.deepEqual(step("2", row("a")), { kind: "wait", found: 1, size: 2 });
  assert.deepEqual(step("2", row("c"), { key: "k/x", value: "note" }, row("a"), row("b")), {
    kind: "bootstrap",
    members: ["a", "c"].map((name) => ({ name, peerUrls: [`http://${name}:2380`] })),
  });
});

test("discovery: a member that was renamed → registers again", () => {
  assert.deepEqual(step("1", row("a", "old")), { kind: "register" });
});

test("discovery: no place, also after losing the race for the last → the cluster is full", () => {
  assert.throws(() => step("1", row("b")), /cluster is full.*b=http:\/\/b:2380/);
  assert.throws(() => step("1", row("b"), row("a")), /cluster is full/);
});

test("discovery: a bad size, name or URL → the error names it", () => {
  assert.throws(() => step(undefined), /size key not found.*\/_etcd\/registry\/t\/_config\/size/);
  for (const size of ["", "0", "-1", "3\n", "three"])
    assert.throws(() => step(size), /size key is bad/);
  assert.throws(() => step("3", row("b", "a")), /as a=http:\/\/b:2380.*its own --name/);
  assert.throws(() => step("3", { key: "k/b", value: "b=b" }), /invalid peer URL in k\/b/);
});

test("discovery: another member overwrites the registration → the shared peer URL is named", () => {
  const registry = { token: "t", size: "3", registrations: [row("a", "twin")] };
  assert.throws(() => nextDiscoveryStep(registry, row("a"), true), /same peer URL \(twin=/);
});
