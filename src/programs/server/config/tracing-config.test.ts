import assert from "node:assert/strict";
import { test } from "node:test";
import { resolveConfig } from "./server-config.ts";

function resolve(flag: string, value: string, isEnabled = "true") {
  const settings = new Map([["enable-distributed-tracing", isEnabled]]);
  return resolveConfig(settings.set(`distributed-tracing-${flag}`, value));
}

test("tracing flags: gRPC targets are understood; another address → a warning, no tracing", () => {
  for (const [given, address] of [
    ["otel:4317", "otel:4317"],
    ["[::1]:4317", "[::1]:4317"],
    [":4317", "localhost:4317"],
    ["dns:///otel.example:4317", "otel.example:4317"],
    ["unix:/run/otel.sock", "unix:///run/otel.sock"],
    ["unix:///run/otel.sock", "unix:///run/otel.sock"],
    ["otel", undefined],
    ["otel:70000", undefined],
    ["https://otel:4317", undefined],
  ] as const) {
    const { config, warnings } = resolve("address", given);
    assert.equal(config.tracing?.address, address);
    assert.equal(warnings.join().includes("no traces are sent"), address === undefined, given);
  }
});

test("tracing flags: a rate outside 0 to a million stops the start, if tracing is on", () => {
  assert.equal(resolve("sampling-rate", "1000000").config.tracing?.samplesPerMillion, 1_000_000);
  for (const rate of ["-1", "1000001"]) {
    assert.throws(() => resolve("sampling-rate", rate), /must be from 0 to 1000000/);
    assert.equal(resolve("sampling-rate", rate, "false").config.tracing, undefined);
  }
});
