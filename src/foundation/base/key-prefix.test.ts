import assert from "node:assert/strict";
import { test } from "node:test";
import { NAME_LENGTH_MAX, prefixLength } from "./key-prefix.ts";

function check(cases: Readonly<Record<string, string>>): void {
  for (const [key, prefix] of Object.entries(cases))
    assert.equal(key.slice(0, prefixLength(key)), prefix, key);
}

test("prefixLength: a Kubernetes key → its resource", () => {
  check({
    "/registry/pods/default/web-0": "/registry/pods/",
    "/registry/pods/": "/registry/pods/",
    "/registry/leases/kube-node-lease/node-1": "/registry/leases/",
    "/registry/minions/10.0.0.12": "/registry/minions/",
    "/registry/cert-manager.io/certificates/shop/tls": "/registry/cert-manager.io/certificates/",
    "/registry/apiregistration.k8s.io/apiservices/v1.":
      "/registry/apiregistration.k8s.io/apiservices/",
    "/kubernetes.io/pods/default/web-0": "/kubernetes.io/pods/",
    "/registry/health": "/registry/",
  });
});

test("prefixLength: a directory that looks like an ID → the prefix ends before it", () => {
  check({
    "/users/184467/name": "/users/",
    "jobs/3f2a9c10-77aa-4b1e-9d3c-0a1b2c3d4e5f/state": "jobs/",
    "/tenants/t12/config/a": "/tenants/t12/",
    "my-lock/694d77aa9e38260f": "my-lock/",
    "/20240101/a": "/",
    "/foo": "/",
  });
});

test("prefixLength: a flat or binary key → its first word, or its first byte", () => {
  check({
    "user:1042:cart": "user:",
    compact_rev_key: "compact_",
    key000123: "key",
    foo: "foo",
    "42": "4",
    "\x01\xff/\x00/": "\x01",
    "t\x00\x00/\x07": "t",
  });
  assert.equal(prefixLength("a".repeat(1000)), NAME_LENGTH_MAX);
  assert.equal(prefixLength(`/${"a".repeat(1000)}/b`), 1);
});
