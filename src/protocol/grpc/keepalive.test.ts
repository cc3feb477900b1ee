import assert from "node:assert/strict";
import { test } from "node:test";
import { Keepalive, KEEPALIVE_DEFAULT } from "./keepalive.ts";

/** Counts the PINGs, sent `everyMs` apart, that are accepted before one is rejected; up to 10. */
function allowed(everyMs: number, streamCount: number, hasSent: boolean, permit = false): number {
  const keepalive = new Keepalive({ ...KEEPALIVE_DEFAULT, permitWithoutStream: permit });
  for (let count = 0; count < 10; count += 1) {
    if (!keepalive.allowsPing(count * everyMs, streamCount, hasSent)) return count;
  }
  return 10;
}

test("Keepalive: the third consecutive PING sooner than minTimeMs is rejected (FR-05)", () => {
  assert.equal(allowed(4_499, 1, false), 3);
  assert.equal(allowed(5_000, 1, false), 10);
});

test("Keepalive: even rare PINGs without a stream are rejected unless permitted (FR-05)", () => {
  assert.equal(allowed(60_000, 0, false), 3);
  assert.equal(allowed(60_000, 0, false, true), 10);
});

test("Keepalive: a PING that follows sent headers or data is always allowed (FR-05)", () => {
  assert.equal(allowed(1, 1, true), 10);
});

test("Keepalive: pings after timeMs of silence, and reports dead after timeoutMs more (FR-06)", () => {
  const keepalive = new Keepalive({ ...KEEPALIVE_DEFAULT, timeMs: 1_000, timeoutMs: 100 });
  assert.equal(keepalive.tick(999, 0), "nothing");
  assert.equal(keepalive.tick(1_000, 0), "ping");
  assert.equal(keepalive.tick(1_050, 0), "nothing");
  assert.equal(keepalive.tick(1_060, 1_055), "nothing");
  assert.equal(keepalive.tick(2_055, 1_055), "ping");
  assert.equal(keepalive.tick(2_154, 1_055), "nothing");
  assert.equal(keepalive.tick(2_155, 1_055), "dead");
  // A reply in the same millisecond as the ping counts.
  assert.equal(keepalive.tick(2_155, 2_055), "nothing");
});

test("Keepalive: the defaults match etcd's (FR-05, FR-06)", () => {
  assert.deepEqual(KEEPALIVE_DEFAULT, {
    timeMs: 7_200_000,
    timeoutMs: 20_000,
    minTimeMs: 5_000,
    permitWithoutStream: false,
  });
});

test("Keepalive: pings at the minimum interval are allowed despite jitter and stalls (FR-05)", () => {
  const keepalive = new Keepalive({ ...KEEPALIVE_DEFAULT, permitWithoutStream: true });
  for (let ping = 0; ping < 1000; ping += 1) {
    const delayMs = ping % 7 === 0 ? 4000 : (ping * 37) % 50;
    assert.ok(keepalive.allowsPing(ping * 5000 + delayMs, ping % 2, false), `ping ${ping}`);
  }
});
