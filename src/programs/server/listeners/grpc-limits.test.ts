import assert from "node:assert/strict";
import { test } from "node:test";
import { GRPC_LIMITS_DEFAULT } from "#grpc";
import { resolveConfig } from "../config/server-config.ts";
import { grpcLimitsOf } from "./grpc-limits.ts";

const MIB = 2 ** 20;
const limitsAt = (limit: string) =>
  grpcLimitsOf(resolveConfig(new Map([["memory-limit", limit]])).config);

test("grpcLimitsOf: no memory limit → the defaults", () => {
  assert.deepEqual(limitsAt("off"), GRPC_LIMITS_DEFAULT);
});

test("grpcLimitsOf: a memory limit → a connection's buffers and windows are shares of it", () => {
  const { bufferedBytesMax, http2 } = limitsAt("256MiB");
  assert.deepEqual(
    [bufferedBytesMax, http2.queuedBytesMax, http2.queuedBytesRefuse, http2.streamWindowBytes],
    [32 * MIB, 64 * MIB, 16 * MIB, MIB / 16],
  );
});
