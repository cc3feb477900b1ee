/** This release replays the alarm entries in the WAL of any release, with the same result. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { openAlarms } from "#alarm";
import { MemoryBackend } from "#fakes/memory-backend";
import { DigestingBackend } from "#integrity";
import {
  AlarmAction,
  type AlarmRequest,
  AlarmType,
  decodeRaftRequest,
  marshalRaftRequest,
} from "#wire";
import { skipWithoutRelease, sourcesOf } from "../../support/harness/release.ts";

const CURRENT = { openAlarms, decodeRaftRequest };
const HEADER = { memberPrefix: 1, sequence: 1, username: "", authRevision: 0 };
const CHANGES = [
  { action: AlarmAction.ACTIVATE },
  { action: AlarmAction.ACTIVATE, isScoped: true },
  { action: AlarmAction.ACTIVATE, isScoped: true, isOptional: true },
  { action: AlarmAction.DEACTIVATE },
];
const SEQUENCES = CHANGES.flatMap((a) => CHANGES.flatMap((b) => CHANGES.map((c) => [a, b, c])));

/** Applies request `i` with `releases[i]`, all to one store. Returns the state after each. */
function applyAll(requests: readonly AlarmRequest[], releases: readonly (typeof CURRENT)[]) {
  const backend = new DigestingBackend(new MemoryBackend());
  return requests.map((alarm, at) => {
    const release = releases[at] ?? assert.fail("no release");
    const alarms = release.openAlarms(backend);
    const entry = marshalRaftRequest({ header: HEADER, operation: { kind: "alarm", alarm } });
    const { operation } = release.decodeRaftRequest(entry);
    if (operation.kind === "alarm") alarms.apply(operation.alarm);
    else assert.deepEqual(operation, { kind: "leaseCheckpoint", checkpoints: [] });
    backend.setApplied({ index: at + 1, term: 1 });
    return { isCapped: alarms.isCapped, isCorrupt: alarms.isCorrupt, ...backend.chain.current };
  });
}

/** The directories of each release's modules `alarm` and `wire`. */
const MODULES = [
  ["0.1.0", "src/alarm", "src/wire"],
  ["0.2.0", "src/alarm", "src/wire"],
  ["0.5.0", "src/state/alarm", "src/foundation/wire"],
  ["0.8.0", "src/state/alarm", "src/protocol/wire"],
] as const;

for (const [version, alarmModule, wireModule] of MODULES) {
  test(`alarms: ${version} stops the same writes and has the same digest, also after a downgrade`, {
    skip: skipWithoutRelease(version),
  }, async () => {
    const root = sourcesOf(version);
    const old = {
      ...(await import(join(root, alarmModule, "index.ts"))),
      ...(await import(join(root, wireModule, "index.ts"))),
    } as typeof CURRENT;
    for (const alarm of [AlarmType.NOSPACE, AlarmType.CORRUPT, AlarmType.TIME_TRAVEL]) {
      for (const changes of SEQUENCES) {
        const requests = changes.map((change) => ({ ...change, alarm, memberId: 7n }));
        const expected = applyAll(requests, [old, old, old]);
        const story = JSON.stringify({ alarm, changes });
        assert.deepEqual(applyAll(requests, [CURRENT, CURRENT, CURRENT]), expected, story);
        assert.deepEqual(applyAll(requests, [CURRENT, old, CURRENT]), expected, story);
      }
    }
  });
}
