import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "../../backend/index.ts";
import { systemDigests, systemTimers } from "../../host/index.ts";
import type { Timer, Timers } from "../../io/index.ts";
import { plainHasher, ManualTime, SimulatedDisk } from "../../testing/index.ts";
import { LogLost } from "./abandon-log.ts";
import { openMember, type OpenMemberOptions } from "./open-member.ts";

/** Real ones, and those of them that come again and were not cancelled. */
function countedTimers() {
  const periodic = new Set<Timer>();
  const every: Timers["every"] = (periodMs, run) => {
    const timer = systemTimers.every(periodMs, run);
    const counted = {
      cancel: () => {
        timer.cancel();
        periodic.delete(counted);
      },
    };
    periodic.add(counted);
    return counted;
  };
  const timers: Timers = {
    every,
    after: (delayMs, run) => systemTimers.after(delayMs, run),
    soon: (run) => systemTimers.soon(run),
  };
  return { timers, periodic };
}

/**
 * The store was open when the log turned out to be lost, and only its files were closed: what
 * commits and scrubs went on with it. Where a compaction had been interrupted that ended the
 * process a moment later, in the middle of the member's way back to its cluster.
 */
test("open member: it fails when the store is open → nothing goes on with that", async () => {
  const { timers, periodic } = countedTimers();
  const backend = new MemoryBackend();
  backend.setApplied({ index: 5, term: 1 });
  const nothing = (): void => undefined;
  const opened = openMember({
    auth: { hasher: plainHasher(), signer: undefined, simpleTokenTtlMs: 300_000 },
    dataDirectory: "/data",
    walDirectory: undefined,
    disk: new SimulatedDisk(),
    clock: new ManualTime(),
    timers,
    entropy: { bytes: (count: number) => Buffer.alloc(count, 1) },
    digests: systemDigests,
    logger: { info: nothing, warn: nothing, error: nothing },
    openBackend: () => Promise.resolve(backend),
    settings: { commitInterval: { intervalMs: 0, operations: 0 }, quotaBytes: 0 },
  } as unknown as OpenMemberOptions);
  await assert.rejects(opened, LogLost);
  const left = periodic.size;
  for (const timer of periodic) timer.cancel();
  assert.equal(left, 0);
});
