/** A few fixed lives of a cluster. `npm run lifecycle` plays random ones. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { holdfastCommand, ROOT } from "../../support/harness/process.ts";
import { PREVIOUS } from "../../support/harness/release.ts";
import { type Plan, reduce, reportOf, runPlan, whatIsMissing } from "./runs.ts";

const skip = whatIsMissing();

const PLANS: readonly Plan[] = [
  {
    seed: 1,
    setup: { program: "etcd", members: 3, features: ["own-ca", "priorities", "compression"] },
    steps: ["migrate", "wipe", "start-etcd", "replace", "go-back"],
  },
  {
    seed: 2,
    setup: { program: PREVIOUS, members: 1, features: ["fleet", "secret", "bucket", "encryption"] },
    steps: ["upgrade", "revoke", "rotate-secret", "restore-backups=plain", "start-etcd"],
  },
  {
    seed: 3,
    setup: {
      program: "current",
      members: 1,
      features: ["auth", "quotas", "storage-quota", "audit-file", "directory"],
    },
    steps: ["fill-store=plain", "logrotate", "undo", `downgrade=${PREVIOUS}`, "grow"],
  },
  {
    seed: 5,
    setup: {
      program: "current",
      members: 1,
      features: ["fleet", "standby", "non-root", "names", "secret", "http-port", "own-directories"],
    },
    steps: [
      "rest=tunnel",
      "drift=cluster-secret-file:revocation/standby",
      "fail-output=backup-location/read-only/standby/running",
      "fail-input=cluster-secret-file/hung/leader/running",
    ],
  },
];

const LONG_PLANS: readonly Plan[] = [
  {
    seed: 492776583,
    setup: { program: "current", members: 1, features: ["directory"] },
    steps: ["restore-backups=plain", "fail-clock=clock/behind/leader/start"],
  },
  {
    seed: 6,
    setup: { program: PREVIOUS, members: 1, features: ["fleet", "replicas"] },
    steps: [
      "upgrade",
      "cut-switchover=fleet/promote/1/of-1",
      "lose-site=cut-off",
      "lose-site=wiped",
      "lose-site=rolled-back",
      "restore-snapshot",
      `downgrade=${PREVIOUS}`,
      "grow",
    ],
  },
  {
    seed: 11,
    setup: { program: PREVIOUS, members: 3, features: ["fleet", "replicas", "secret"] },
    steps: ["upgrade", "revoke", `downgrade=${PREVIOUS}`, "upgrade", "switchover"],
  },
  ...[[], ["fleet"]].map(
    (fleet): Plan => ({
      seed: 12,
      setup: { program: "current", members: 3, features: [...fleet, "wal-disk"] },
      steps: [
        "hide-wals",
        ...fleet.map(() => "hide-data"),
        "restore-snapshot",
        "wipe-but-wal",
        "remount-data",
        "restore-one-host",
      ],
    }),
  ),
  {
    seed: 7,
    setup: { program: "current", members: 2, features: ["replicas"] },
    steps: ["switchover", "lose-site=dead", "fail-replica=wiped", "clone", "go-back"],
  },
  {
    seed: 8,
    setup: { program: "current", members: 3, features: ["fleet", "standby"] },
    steps: ["cut-standby", "recover-copy=same-flags", "recover-copy=stopped", "roll-back-all"],
  },
  {
    seed: 10,
    setup: { program: "current", members: 1, features: ["fleet", "standby", "bucket"] },
    steps: ["lose-standby", "bucket-fails", "busy-cpu"],
  },
  {
    seed: 9,
    setup: { program: "etcd", members: 3, features: [] },
    steps: [
      "mixed-migration=full-disk",
      "go-back",
      "mixed-migration=wiped",
      "restore-by-etcdutl",
      "recover=empty-hosts-return",
    ],
  },
  {
    seed: 22,
    setup: { program: "current", members: 3, features: ["fleet", "own-directories"] },
    steps: ["roll-back-all"],
  },
  {
    seed: 20,
    setup: { program: PREVIOUS, members: 3, features: ["fleet"] },
    steps: ["upgrade", "restart", "replace", "grow", "shrink"].map((work) => `slow-copies=${work}`),
  },
  {
    seed: 21,
    setup: { program: "current", members: 3, features: ["fleet", "replicas"] },
    steps: ["slow-copies=switchover"],
  },
];

describe("lifecycle", { skip, concurrency: 2 }, () => {
  for (const plan of [...PLANS, ...LONG_PLANS]) {
    const options = { skip: LONG_PLANS.includes(plan) && SKIP_UNLESS_LONG };
    test(`lifecycle: ${plan.steps.join(", ")} → all checks pass`, options, async () => {
      const outcome = await runPlan(plan);
      assert.ok(outcome.failure === undefined, reportOf(outcome));
      assert.deepEqual(outcome.plan.steps, plan.steps);
    });
  }

  test("lifecycle: SIGHUP ends a faulty member → a failure, reduced to that step", async () => {
    const underTest = join(ROOT, ".cache", "without-sighup.mjs");
    const program = `const { on } = process;
      process.on = (name, listener) => (name === "SIGHUP" ? process : on.call(process, name, listener));
      await import(${JSON.stringify(holdfastCommand().args[0])});`;
    mkdirSync(join(ROOT, ".cache"), { recursive: true });
    writeFileSync(underTest, program);
    const failed = await runPlan({
      seed: 4,
      setup: { program: "current", members: 1, features: ["audit-file"] },
      steps: ["kill", "logrotate", "undo"],
      underTest,
    });
    assert.equal(failed.failure?.check, "no member exits", reportOf(failed));
    const reduced = await reduce(failed, 1);
    assert.deepEqual(reduced.plan.steps, ["logrotate"]);
    assert.match(reportOf(reduced), /^kill -HUP \$\(cat h1\/pid\)$/m);
  });
});
