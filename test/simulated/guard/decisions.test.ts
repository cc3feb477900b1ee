/** The guard's decisions one by one, in virtual time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import type { SupervisorOptions } from "../../../src/programs/guard/supervisor.ts";
import { Switcher, type SwitchOptions } from "../../../src/programs/guard/switchover.ts";
import { KEY, REGISTRY, SimulatedGuard, startBeater } from "./simulated-guard.ts";
import { SimulatedHost, SimulatedStore, SimulatedTime } from "./simulated-store.ts";

/** Time limit for stopping a command: max-stale, the delay until SIGKILL, and clock drift. */
const BOUND_MS = 2_000 + 1_000 + 5;

function world(hasIncarnation = true) {
  const time = new SimulatedTime();
  const store = new SimulatedStore(time, hasIncarnation);
  const random = new Prng(1);
  store.put(KEY, "dc1");
  const host = (): SimulatedHost => new SimulatedHost(store, random);
  const guard = (options: Partial<SupervisorOptions> = {}, on = host()): SimulatedGuard => {
    return new SimulatedGuard(time, on, options);
  };
  /** Resolves with how long it took, in virtual time. */
  const switchTo = async (value: string, options: Partial<SwitchOptions> = {}): Promise<number> => {
    const beganAtMs = time.monotonicMs();
    const all = { registryPrefix: REGISTRY, onProgress: () => undefined, ...options };
    const switcher = new Switcher(host(), all);
    let isOver = false;
    const done = switcher.put(KEY, value).then((revision) => switcher.wait({ revision, key: KEY }));
    void Promise.allSettled([done]).then(() => (isOver = true));
    await time.run(300_000, () => isOver);
    assert.ok(isOver);
    await done;
    return time.monotonicMs() - beganAtMs;
  };
  return { time, store, host, guard, switchTo };
}

for (const method of ["quorum", "heartbeat"] as const) {
  test(`guard, ${method}: a partition stops the command within max-stale plus the stop time, and the command restarts afterwards`, async () => {
    const { time, host, guard } = world();
    startBeater(host(), "beat", 200);
    const one = guard({ method });
    await time.run(20_000);
    assert.deepEqual([one.value, one.supervisor.starts], ["dc1", 1]);
    one.host.isCut = true;
    await time.run(BOUND_MS);
    assert.deepEqual([one.value, one.stops], [undefined, ["unreachable"]]);
    await time.run(60_000);
    one.host.isCut = false;
    await time.run(1_000);
    assert.equal(one.value, "dc1");
  });

  test(`guard, ${method}: wall clock steps have no effect, and a pause counts toward staleness`, async () => {
    const { time, host, guard } = world();
    const writer = host();
    startBeater(writer, "beat", 200);
    const one = guard({ method });
    for (const stepMs of [3_600_000, -3_600_000]) {
      await time.run(5_000);
      one.host.wallStepMs = stepMs;
      writer.wallStepMs = -stepMs;
    }
    await time.run(5_000);
    assert.deepEqual([one.supervisor.starts, one.stops], [1, []]);
    one.host.pausedUntilMs = time.monotonicMs() + 10_000;
    await time.run(BOUND_MS);
    assert.equal(one.value, undefined);
    await time.run(10_000);
    assert.deepEqual([one.value, one.supervisor.starts, one.stops], ["dc1", 2, ["guard-stalled"]]);
  });
}

test("guard, quorum method: the configuration's age counts from when the read was sent", async () => {
  const { time, guard } = world();
  const one = guard();
  await time.run(1_000);
  one.host.latencyMs = 1_500;
  let youngestMs = Infinity;
  await time.run(3_000);
  await time.run(10_000, () => {
    const ageMs = one.host.clock.monotonicMs() - one.supervisor.monitor.confirmedAtMs;
    youngestMs = Math.min(youngestMs, ageMs);
    return false;
  });
  assert.ok(youngestMs > 50, `the age fell to ${youngestMs} ms on a slow link`);
});

test("guard, heartbeat method: a member that steadily lags by 30 s counts as stale, even at startup", async () => {
  const { time, host, guard } = world();
  startBeater(host(), "beat", 200);
  const running = guard({ method: "heartbeat" });
  await time.run(60_000);
  // The lag builds up slowly, so the heartbeat never stops changing.
  const lagging = time.every(
    100,
    () => (running.host.lagMs = Math.min(30_000, running.host.lagMs + 50)),
  );
  running.host.hasQuorum = false;
  await time.run(2 * 2_000 + 1_000);
  assert.deepEqual([running.value, running.stops], [undefined, ["member-lagging"]]);
  await time.run(90_000);
  lagging.cancel();
  assert.equal(running.supervisor.starts, 1);
  const late = guard({ method: "heartbeat", restart: "never" }, running.host);
  await time.run(10_000);
  assert.deepEqual([late.supervisor.starts, late.outcome?.exitCode], [0, 75]);
});

test("guard, heartbeat method: needs far fewer quorum round trips than the quorum method", async () => {
  const { time, host, guard } = world();
  startBeater(host(), "beat", 200);
  const [quorum, heartbeat] = [guard(), guard({ method: "heartbeat" })];
  await time.run(120_000);
  assert.ok(heartbeat.host.quorumRequests * 4 < quorum.host.quorumRequests);
});

test("guard, heartbeat method: a standby takes over writing the heartbeat key, and if nobody writes it, the guard reports that as the cause", async () => {
  const { time, host, guard } = world();
  const first = startBeater(host(), "first", 200);
  await time.run(1_000);
  const second = startBeater(host(), "second", 200);
  const one = guard({ method: "heartbeat" });
  await time.run(5_000);
  assert.deepEqual(second.log, ["standing by: first writes the heartbeat"]);
  first.stop();
  await time.run(5_000);
  assert.deepEqual([second.log.at(-1), one.stops], ["writing the heartbeat", []]);
  second.stop();
  await time.run(BOUND_MS);
  assert.deepEqual([one.value, one.stops], [undefined, ["heartbeat-stalled"]]);
});

test("guard, restart always: a command that keeps exiting is restarted with a growing backoff", async () => {
  const { time, guard } = world();
  const one = guard({ restart: "always" });
  for (let count = 0; count < 7; count += 1) {
    await time.run(60_000, () => one.value !== undefined);
    one.exit(3);
  }
  await time.run(10);
  const waits = one.log.flatMap((line) => /restart in (\d+)s/.exec(line)?.[1] ?? []);
  assert.deepEqual(waits.map(Number), [1, 2, 4, 8, 16, 30, 30]);
});

test("lock: a guard whose condition is false does not keep the lock from the others", async () => {
  const { time, store, guard } = world();
  const [one, two] = ["dc1", "dc2"].map((equals) =>
    guard({ lock: "/lock", conditions: [{ equals }] }),
  );
  await time.run(1_000);
  const token = one?.token as number;
  store.put(KEY, "dc2");
  await time.run(1_500, () => {
    assert.ok(one?.value === undefined || two?.value === undefined);
    return false;
  });
  assert.deepEqual([one?.value, two?.value], [undefined, "dc2"]);
  assert.ok((two?.token as number) > token);
});

test("guard switch: the first switch on a new store waits 30 s in case a wipe erased guards' registrations, unless guards have run that long", async () => {
  const fresh = world();
  assert.ok((await fresh.switchTo("dc2")) >= 30_000);
  assert.ok((await fresh.switchTo("dc1")) < 500);
  const { time, guard, switchTo } = world();
  guard().isPolite = true;
  await time.run(32_000);
  assert.ok((await switchTo("dc2")) < 500);
});

test("guard switch: if the server has no incarnation ID to reveal wipes, every switch waits 30 s for guards whose registrations may be lost", async () => {
  const { switchTo } = world(false);
  await switchTo("dc2");
  assert.ok((await switchTo("dc1")) >= 30_000);
});

test("guard switch: a wipe erases the registration of a partitioned guard → the switch still waits until that guard must have stopped its command", async () => {
  const { time, store, guard, switchTo } = world();
  const one = guard({ maxStaleMs: 10_000, stopMs: 15_000 });
  await time.run(40_000);
  one.host.isCut = true;
  store.restore(0);
  await switchTo("dc2");
  assert.equal(one.value, undefined);
});

test("guard switch: is not delayed by guards of other keys, but is by a guard that ignores changes", async () => {
  const { time, store, guard, switchTo } = world();
  store.put("/other", "x");
  const other = guard({ key: "/other" });
  await time.run(1_000);
  other.host.isCut = true;
  assert.ok((await switchTo("dc2", { forgottenBoundMs: 0 })) < 500);
  const deaf = guard({ onChange: "ignore" });
  await time.run(1_000);
  await assert.rejects(switchTo("dc3", { forgottenBoundMs: 0, timeoutMs: 60_000 }), /timed out/);
  assert.equal(deaf.value, "dc2");
  deaf.exit(0);
  assert.ok((await switchTo("dc3", { forgottenBoundMs: 0 })) < 500);
});

test("guard switch: the store is wiped while the switch waits for the guards → an error", async () => {
  const { time, store, switchTo } = world();
  time.after(5_000, () => store.restore(0));
  await assert.rejects(switchTo("dc2"), /wiped or restored.*run the switchover again/);
});
