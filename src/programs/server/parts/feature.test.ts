import assert from "node:assert/strict";
import { test } from "node:test";
import { gauge } from "#prometheus";
import { failing } from "#runbook";
import { RecordingLogger } from "../../../../test/support/fixtures/peer.ts";
import { compose, type Feature, Parts, type Prepared } from "./feature.ts";

type Stage = NonNullable<Feature["close"]>["stage"];

/** Features that record their ends in `events`. Only root learns of their findings. */
function recording() {
  const events: string[] = [];
  const feature = (name: string, stage: Stage): Feature<string> => ({
    service: name,
    close: { stage, run: () => void events.push(`close ${name}`) },
    findings: (isRoot) => failing("backup-failing", name, isRoot ? "a cause" : undefined),
    metrics: [gauge(name, "", () => 1)],
  });
  const prepared = (name: string, stage: Stage): Prepared<void, string> => ({
    start: () => feature(name, stage),
    abandon: () => void events.push(`abandon ${name}`),
  });
  return { events, feature, prepared, logger: new RecordingLogger() };
}

test("Parts: a close → goes by stage, the latest start first, and happens once", async () => {
  const { events, feature, prepared, logger } = recording();
  const parts = new Parts(logger);
  const startBackups = parts.prepare(prepared("backups", "member"));
  parts.atClose("last", () => void events.push("close lock"));
  parts.atClose("member", () => void events.push("close member"));
  parts.add(feature("profiles", "serving"));
  parts.add(feature("audit", "last"));
  assert.equal(startBackups(), "backups");
  parts.add(feature("grpc", "calls"));
  void parts.close();
  await parts.close();
  const order = ["profiles", "grpc", "backups", "member", "audit", "lock"];
  assert.deepEqual(
    events,
    order.map((name) => `close ${name}`),
  );
});

test("Parts: findings and metrics → those of the features that have started", () => {
  const { feature, prepared, logger } = recording();
  const parts = new Parts(logger);
  const { findings } = parts;
  parts.prepare(prepared("unstarted", "last"));
  assert.equal(parts.prepare(undefined)(undefined), undefined);
  parts.add(feature("a", "last"));
  parts.prepare(prepared("b", "last"))();
  assert.deepEqual(
    findings(true).map(({ member }) => member),
    ["a", "b"],
  );
  assert.deepEqual(findings(false), []);
  assert.deepEqual(
    parts.metrics().map(({ name }) => name),
    ["a", "b"],
  );
});

test("compose: a feature's start fails → closes what has started, and abandons the rest", async () => {
  const { events, feature, prepared, logger } = recording();
  const refusal = new Error("cannot start");
  const starting = compose(logger, async (parts) => {
    const startFirst = parts.prepare(prepared("first", "member"));
    const startBroken = parts.prepare({
      ...prepared("broken", "member"),
      start: () => assert.fail(refusal),
    });
    const startLater = parts.prepare(prepared("later", "serving"));
    parts.atClose("calls", () => Promise.reject(new Error("cannot close")));
    startFirst();
    startBroken(undefined);
    startLater();
    parts.add(feature("never", "serving"));
  });
  await assert.rejects(starting, refusal);
  assert.deepEqual(events, ["close first", "abandon later", "abandon broken"]);
  assert.match(JSON.stringify(logger.lines), /cannot close/);
});

test("Parts: some parts fail to close → the others close, and it rejects with the first error", async () => {
  const { events, feature, logger } = recording();
  const parts = await compose(logger, async (started) => {
    started.add(feature("audit", "last"));
    started.atClose("member", () => assert.fail("second"));
    started.add(feature("load", "calls"));
    started.atClose("serving", () => Promise.reject(new Error("first")));
    return started;
  });
  assert.deepEqual(events, []);
  await assert.rejects(parts.close(), { message: "first" });
  assert.deepEqual(events, ["close load", "close audit"]);
  assert.match(JSON.stringify(logger.lines), /first.*second/);
});
