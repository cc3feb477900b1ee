/** A host whose member has lost its store, and so knows only the peers in its peers file. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { Fleet } from "./harness.ts";

const SHORT_LOG = ["--snapshot-count=5", "--snapshot-catchup-entries=1"];

test("fleet: a host returns without its store, after all its peers were replaced → it stands by", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const flags = ["--size=3", "--dead-after=3s", ...SHORT_LOG];
  const fleet = await Fleet.create(t, 6, flags);
  const [h1, h2, lost, ...later] = fleet.members;
  await h1.launch({ flags: ["--bootstrap-expect=1"] }).ready();
  using client = fleet.client();
  for (let at = 0; at < 50; at += 1) await client.kv.put("k", "v");
  await h1.server.says("saved snapshot");
  // The others join with a snapshot, so their WALs cannot rebuild their stores.
  for (const host of [h2, lost]) host.launch();
  await fleet.settled(3);
  await lost.server.says("installing a snapshot");
  await lost.stop();
  rmSync(join(lost.directory, "member/store"), { recursive: true });

  for (const [at, host] of later.entries()) {
    await [lost, h1, h2][at].stop();
    host.launch();
    await fleet.settled(3);
  }
  lost.launch();
  const { hosts } = await fleet.settled(3, 1);
  assert.match(hosts.find(({ name }) => name === lost.name)?.setAside.at(-1) ?? "", /-removed$/);
});
