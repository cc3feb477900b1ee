import assert from "node:assert/strict";
import { test } from "node:test";
import {
  parseCpuMicros,
  parseMemory,
  parseStolenMs,
  PeakWatch,
  readCpuMicros,
  readMemory,
} from "./process-stats.ts";

test("parseCpuMicros: reads user and system time, even if the program has an unusual name", () => {
  const line = "77 (a) S (b) S 1 77 77 0 -1 4194560 900 0 0 0 250 50 7 8 20 0 12 0 100 1000 200";
  assert.equal(parseCpuMicros(line), 3_000_000);
  assert.throws(() => parseCpuMicros("nonsense"), /not a line/);
});

test("parseStolenMs: 30 ticks of steal time on two CPUs → 150 ms per CPU", () => {
  const page = "cpu  1 2 3 4 5 6 7 30 9 0\ncpu0 1 1 1 1 1 1 1 10 0 0\ncpu1 0 1 2 3 4 5 6 20 9 0\n";
  assert.equal(parseStolenMs(page), 150);
  assert.throws(() => parseStolenMs("nonsense"), /not a page/);
});

test("process stats: reads resident and peak memory from /proc/PID/status", () => {
  const page =
    "Name:\tetcd\nVmPeak:\t  900 kB\nVmHWM:\t   300 kB\nVmRSS:\t   200 kB\nRssAnon:\t 100 kB\n";
  assert.deepEqual(parseMemory(page), {
    rssBytes: 204_800,
    peakRssBytes: 307_200,
    anonymousBytes: 102_400,
  });
  assert.throws(() => parseMemory("Name:\tetcd\n"), /VmRSS/);
});

test("PeakWatch: the peak includes a 64 MB allocation by this process", () => {
  const cpuBefore = readCpuMicros(process.pid);
  const before = readMemory(process.pid);
  const watch = new PeakWatch(process.pid, 60_000);
  const block = Buffer.alloc(64 * 1024 * 1024, 1);
  const peakBytes = watch.stop();
  assert.equal(block.length, 64 * 1024 * 1024);
  assert.ok(peakBytes - before.anonymousBytes > 60 * 1024 * 1024);
  assert.ok(before.anonymousBytes < before.rssBytes);
  assert.ok(readMemory(process.pid).peakRssBytes >= peakBytes);
  assert.ok(readCpuMicros(process.pid) >= cpuBefore);
});
