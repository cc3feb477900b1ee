import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { pathsOf, writePeers } from "#datadir";
import { HostError, hostDisk } from "#host";
import type { HttpClient } from "#io";
import { withAgentDefaults } from "../agent/agent-flags.ts";
import type { ServerConfig } from "../config/config.ts";
import { resolveConfig } from "../config/server-config.ts";
import { agentFindings } from "../health/settings.ts";
import { refuseEarlySwitch } from "./early-switch.ts";

type Given = Readonly<Record<string, string>>;

const SECRET = { "cluster-secret-file": "cluster.secret" };
const BOTH = { ...SECRET, "tls-transition": "true" };

function configOf(flags: Given): ServerConfig {
  return resolveConfig(new Map(Object.entries(flags))).config;
}

test("refuseEarlySwitch: a peer lacks the secret → only the first start without --tls-transition fails", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-switch-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const paths = pathsOf(directory);
  mkdirSync(dirname(paths.peers), { recursive: true });
  const members = [1n, 2n].map((id) => {
    return { id, name: `m${id}`, peerUrls: [`https://m${id}:1`], clientUrls: [], isLearner: false };
  });
  await writePeers(hostDisk, paths, { clusterId: 9n, id: 1n, members });
  const start = (flags: Given, failure: Error): Promise<void> => {
    const http: HttpClient = { request: () => Promise.reject(failure), close() {} };
    return refuseEarlySwitch(configOf({ "data-dir": directory, ...flags }), http);
  };
  const [lacks, isDown] = [new HostError("failed to verify"), new Error("connect ECONNREFUSED")];
  const refusal = /do not accept this cluster secret: m2 \(https:\/\/m2:1\); start/;
  await assert.rejects(start(SECRET, lacks), refusal);
  await start(SECRET, isDown);
  await start(SECRET, lacks);
  await start(BOTH, lacks);
  await assert.rejects(start(SECRET, lacks), refusal);
});

test("configuration: a transition keeps the agent's http URLs; without one, plain text beyond loopback is reported", async () => {
  const agent = async (address: string, flags: Given): Promise<ServerConfig> => {
    const given = new Map(Object.entries({ "advertise-address": address, ...flags }));
    return resolveConfig(await withAgentDefaults(given)).config;
  };
  const moving = await agent("10.0.0.1", BOTH);
  assert.deepEqual(moving.advertisePeerUrls, ["http://10.0.0.1:2380"]);
  const spelledOut = await agent("10.0.0.1", { join: "http://10.0.0.2" });
  assert.match(agentFindings(spelledOut)[0]?.action ?? "", /holdfast pki init/);
  for (const quiet of [moving, await agent("10.0.0.1", SECRET), await agent("127.0.0.1", {})]) {
    assert.deepEqual(agentFindings(quiet), []);
  }
  assert.throws(() => configOf({ "tls-transition": "true" }), /needs --cluster-secret-file/);
  const plain = { ...SECRET, "initial-advertise-peer-urls": "http://10.0.0.1:2380" };
  assert.throws(() => configOf(plain), /would not use --cluster-secret-file/);
  const open = { ...SECRET, "listen-peer-urls": "https://0.0.0.0:2380,http://0.0.0.0:2390" };
  assert.throws(() => configOf(open), /http:\/\/0.0.0.0:2390 would not use --cluster-secret-file/);
});
