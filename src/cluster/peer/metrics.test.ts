import assert from "node:assert/strict";
import { test } from "node:test";
import { ROUND_TRIP_PROBES } from "./limits.ts";
import { TransportMetrics } from "./metrics.ts";

test("TransportMetrics: the round-trip time ignores connecting and slow probes, and follows a longer route", () => {
  const metrics = new TransportMetrics(2n);
  metrics.isActive = true;
  metrics.observeRoundTrip(120);
  assert.equal(metrics.baseRoundTripMs, undefined, "the first probe also connects");
  for (const ms of [40, 900, 45]) metrics.observeRoundTrip(ms);
  assert.equal(metrics.baseRoundTripMs, 40);
  for (let probe = 0; probe < ROUND_TRIP_PROBES; probe += 1) metrics.observeRoundTrip(150);
  assert.equal(metrics.baseRoundTripMs, 150);
  metrics.isActive = false;
  assert.equal(metrics.baseRoundTripMs, undefined);
});
