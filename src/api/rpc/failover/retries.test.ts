import assert from "node:assert/strict";
import { test } from "node:test";
import { retriedRefusalOf } from "./retries.ts";

const retries = (agent: string, bytes = 1) =>
  retriedRefusalOf({ refuse() {}, metadata: () => agent }, Buffer.alloc(bytes));

test("retriedRefusalOf: only libraries with transparent retries, and requests that they keep", () => {
  const retrying = [
    "app grpc-go/1.83.2",
    "grpc-java-netty/1.70.0",
    "grpc-python/1.51.1 grpc-c/29.0.0 (linux; chttp2)",
    "grpc-node-js/2.0.0",
  ];
  const others = [
    "",
    "tonic/0.12.3",
    "grpc-java-netty/1.39.0",
    "grpc-c/10.0.0",
    "grpc-node-js/1.7.3",
  ];
  assert.deepEqual(
    [...retrying, ...others].filter((agent) => retries(agent)),
    retrying,
  );
  assert.equal(retries("grpc-go/1.83.2", 256 * 1024), undefined);
  assert.deepEqual(
    retrying.map((agent) => retries(agent)),
    ["reset", "reset", "goaway", "reset"],
  );
});
