/** How long the fleet takes to repair itself. Asserts that nothing is lost; prints times. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { ctl } from "../../support/harness/ctl.ts";
import { IS_IDLE, SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { Fleet, Load, withRole } from "./harness.ts";

const skip = SKIP_UNLESS_LONG;
const DEAD_AFTER_MS = 5_000;
/** Writes are sent at fixed times and retried, so a busy machine never catches up with too many. */
const RATE = IS_IDLE ? 1_000 : 200;

test(`fleet: resize and restart under ${RATE} writes a second`, { skip }, async (t) => {
  const fleet = await Fleet.create(t, 5, [
    "--size=3",
    "--bootstrap-expect=3",
    "--election-timeout=1000",
  ]);
  for (const host of fleet.members) host.launch();
  await fleet.settled(3, 2);
  for (const words of [["resize", "5"], ["resize", "3"], ["restart"]]) {
    const load = new Load(t, fleet, words.join("-"), RATE);
    const startMs = performance.now();
    const { code, stderr } = await ctl([fleet.endpoints, "fleet", ...words]);
    assert.equal(code, 0, stderr);
    const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
    t.diagnostic(`${words.join(" ")}: ${seconds} s, ${await load.verify()}`);
  }
});

test("fleet: time to full redundancy with 100 MB", { skip }, async (t) => {
  const flags = [
    "--bootstrap-expect=3",
    "--election-timeout=1000",
    `--dead-after=${DEAD_AFTER_MS}ms`,
  ];
  const fleet = await Fleet.create(t, 4, flags);
  for (const host of fleet.members) host.launch();
  const status = await fleet.settled(3, 1);
  using client = fleet.client();
  for (let batch = 0; batch < 250; batch += 1) {
    await Promise.all(
      Array.from({ length: 100 }, (_, at) => client.kv.put(`${batch}/${at}`, randomBytes(4_000))),
    );
  }
  await fleet.host(withRole(status, "voter")[0]).kill();
  const startMs = performance.now();
  await fleet.settled(3);
  t.diagnostic(
    `${((performance.now() - startMs - DEAD_AFTER_MS) / 1000).toFixed(1)} s after --dead-after`,
  );
  const endpoint = fleet.host(withRole(status, "standby")[0]).clientUrl;
  const { count } = await client.kv.get("\0", {
    fromKey: true,
    countOnly: true,
    serializable: true,
    endpoint,
  });
  assert.equal(count, 25_000);
});
