/** When the commands of `ctl fleet` stop waiting. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CtlRun, ctl } from "../../support/harness/ctl.ts";
import { Fleet, withRole } from "./harness.ts";

test("fleet: commands on three hosts without a standby", async (t) => {
  const fleet = await Fleet.create(t, 3, ["--size=3", "--bootstrap-expect=3", "--dead-after=1h"]);
  for (const host of fleet.members) host.launch();
  const [down = "", other = ""] = withRole(await fleet.settled(3), "voter");
  const words = (...rest) => [fleet.endpoints, "fleet", ...rest, "--timeout=30s"];
  // This blocks a drain and a larger size.
  await fleet.host(down).kill();
  await fleet.until("a voter is down", ({ plan }) => plan.rule === "dead-after");

  await t.test("fleet: a waiting command is replaced by a later one → it fails", async () => {
    const waiting = [words("drain", other), words("resize", "5")].map((one) => new CtlRun(one));
    for (const run of waiting) await run.until((stdout) => stdout !== "");
    await ctl(words("drain", other, "--undo", "--no-wait"));
    await ctl(words("resize", "3", "--no-wait"));
    for (const run of waiting) {
      const { code, stderr } = await run.ended;
      assert.equal(code, 1);
      assert.match(stderr, /a later decision replaced this command/);
    }
  });

  await t.test("fleet: drain --undo of a voter does not wait for another host", async () => {
    await ctl(words("drain", other, "--no-wait"));
    const { code, stderr } = await ctl(words("drain", other, "--undo"));
    assert.equal(code, 0, stderr);
  });

  await t.test("fleet: a drain leaves fewer voters than the size → it warns", async () => {
    const { code, stderr } = await ctl(words("drain", down));
    assert.equal(code, 0, stderr);
    assert.match(stderr, /is drained, but .* only 2 of 3 voters and can tolerate 0 failures/);
  });

  await t.test("fleet: resize without enough hosts → it warns", async () => {
    const { code, stderr } = await ctl(words("resize", "5"));
    assert.equal(code, 0, stderr);
    assert.match(stderr, /the size is set, but .* only 2 of 5 voters/);
  });

  await t.test("fleet: the only endpoint is a drained host → the remedy says so", async () => {
    const drained = fleet.host(down);
    drained.launch();
    await fleet.until("the drained host is back", ({ hosts }) =>
      hosts.some(({ name, health }) => name === down && health === "healthy"),
    );
    for (const command of [
      ["fleet", "drain", down, "--undo"],
      ["get", "key"],
    ]) {
      const { code, stderr } = await ctl([`--endpoints=${drained.clientUrl}`, ...command]);
      assert.notEqual(code, 0);
      assert.match(stderr, /drained host.*add the other hosts to --endpoints/);
    }
  });
});

test("fleet: a standby takes a drained seat while a voter is down → a warning, and --undo does not wait", async (t) => {
  const fleet = await Fleet.create(t, 4, ["--size=3", "--bootstrap-expect=4", "--dead-after=1h"]);
  for (const host of fleet.members) host.launch();
  const [down = "", other = ""] = withRole(await fleet.settled(3, 1), "voter");
  await fleet.host(down).kill();
  await fleet.until("a voter is down", ({ plan }) => plan.rule === "dead-after");
  const words = [fleet.endpoints, "fleet", "drain", other, "--timeout=60s"];
  assert.match((await ctl(words)).stderr, /only 2 of 3 voters and can tolerate 0 failures/);
  const { code, stderr } = await ctl([...words, "--undo"]);
  assert.equal(code, 0, stderr);
});
