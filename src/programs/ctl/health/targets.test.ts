import assert from "node:assert/strict";
import { test } from "node:test";
import { Flags } from "#cli";
import { diagnose } from "#runbook";
import { GLOBAL_FLAGS } from "../globals.ts";
import { withTargets } from "./targets.ts";

function caller(given: Record<string, string>, env: Record<string, string> = {}) {
  const flags = new Flags(GLOBAL_FLAGS);
  for (const spec of GLOBAL_FLAGS) {
    const value = given[spec.name];
    if (value !== undefined) flags.set(spec, value);
  }
  return { flags, io: { env } };
}

const FULL = diagnose("quota-nearly-used", { name: "a", revision: 7, percent: 90 });

test("withTargets: connection flags → each command has them, but no password", () => {
  const flags = { endpoints: "copy:2379", cacert: "my ca", user: "root:secret" };
  const { commands, action } = withTargets(FULL, caller(flags));
  const command =
    "ETCDCTL_ENDPOINTS=copy:2379 ETCDCTL_CACERT='my ca' holdfast ctl compaction --physical 7";
  assert.deepEqual(commands, [command]);
  assert.ok(action.includes(`\`${command}\``), action);
});

test("withTargets: no flags, only variables, or a command for one member → unchanged", () => {
  const endpoints = "copy:2379";
  const lost = diagnose("data-directory-lost", { name: "a", what: "WAL" });
  assert.deepEqual(withTargets(FULL, caller({})), FULL);
  assert.deepEqual(
    withTargets(FULL, caller({ endpoints }, { ETCDCTL_ENDPOINTS: endpoints })),
    FULL,
  );
  assert.deepEqual(withTargets(lost, caller({ endpoints })), lost);
});

test("withTargets: move-leader behind a tunnel → it also tries the tunnel", () => {
  const facts = { name: "a", preferred: "2", url: "http://a:1" };
  const tunnel = caller({ endpoints: "tunnel:1" }, { ETCDCTL_ENDPOINTS: "tunnel:1" });
  assert.deepEqual(withTargets(diagnose("leader-ignores-priorities", facts), tunnel).commands, [
    "ETCDCTL_ENDPOINTS=http://a:1,tunnel:1 holdfast ctl move-leader 2",
  ]);
});

test("withTargets: a switch that the connection needs, as with --auto-tls → repeated", () => {
  assert.deepEqual(withTargets(FULL, caller({ "insecure-skip-tls-verify": "true" })).commands, [
    "ETCDCTL_INSECURE_SKIP_TLS_VERIFY=true holdfast ctl compaction --physical 7",
  ]);
});
