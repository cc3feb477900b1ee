import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { test } from "node:test";
import { temporaryDirectory } from "../../../../test/support/harness/process.ts";
import { readCommandLine } from "../config/command-line.ts";
import { resolveConfig } from "../config/server-config.ts";
import { agentSettingsOf, withAgentDefaults } from "./agent-flags.ts";
import type { Dns } from "./join-addresses.ts";
import { SYSTEM_NETWORK } from "./own-address.ts";

const DNS: Dns = {
  addresses: async (name) => (name === "known" ? ["127.0.0.1"] : Promise.reject(new Error(name))),
  services: async () => [{ name: "known", port: 2380 }],
};

async function configOf(line: string) {
  const { settings } = readCommandLine(line.split(" "));
  return resolveConfig(await withAgentDefaults(settings, { ...SYSTEM_NETWORK, dns: DNS })).config;
}

test("agent flags: default URLs use the local address that routes to --join", async () => {
  for (const join of ["127.0.0.1", "known", "srv+any"]) {
    const config = await configOf(`--join ${join} --peer-auto-tls`);
    assert.deepEqual(config.advertisePeerUrls, ["https://127.0.0.1:2380"]);
    assert.deepEqual(config.listenClientUrls, ["http://127.0.0.1:2379"]);
    assert.equal(config.dataDirectory, "/var/lib/holdfast");
  }
});

test("agent flags: explicit URLs are kept", async () => {
  const config = await configOf(
    "--initial-advertise-peer-urls http://db1:9 --listen-peer-urls http://0.0.0.0:8",
  );
  assert.deepEqual(
    [config.advertisePeerUrls, config.listenPeerUrls],
    [["http://db1:9"], ["http://0.0.0.0:8"]],
  );
  assert.deepEqual(config.advertiseClientUrls, ["http://db1:2379"]);
});

test("agent flags: a new host on a network, without TLS → refused unless http:// is spelled out", async () => {
  const directory = temporaryDirectory("agent");
  const peerUrlsOf = async (more: string) =>
    (await configOf(`--data-dir ${directory} --advertise-address 10.0.0.1 ${more}`))
      .advertisePeerUrls;
  const plain = ["http://10.0.0.1:2380"];
  await assert.rejects(peerUrlsOf("--join 10.0.0.2"), /would have no TLS.*pki init/);
  assert.deepEqual(await peerUrlsOf("--join http://10.0.0.2:2380"), plain);
  assert.deepEqual(await peerUrlsOf("--listen-peer-urls http://0.0.0.0:2380"), plain);
  assert.deepEqual(await peerUrlsOf("--cluster-secret-file s"), ["https://10.0.0.1:2380"]);
  mkdirSync(`${directory}/member`);
  assert.deepEqual(await peerUrlsOf("--join 10.0.0.2"), plain);
});

test("agent flags: a host that --bootstrap-hosts leaves out only joins", async () => {
  const expectOf = async (name: string): Promise<number> => {
    const line = `--join known --name ${name} --bootstrap-expect 2 --bootstrap-hosts a,b,c`;
    return agentSettingsOf(await configOf(line)).bootstrapExpect;
  };
  assert.deepEqual([await expectOf("c"), await expectOf("d")], [2, 0]);
});

test("agent flags: an invalid combination is rejected, naming the flag to change", async () => {
  for (const [line, message] of [
    ["--size 3", /--join is not set; set --advertise-address/],
    ["--join unknown", /no entry of --join resolves/],
    ["--join unknown,known", /no entry of --join resolves to another host/],
    ["--join known --size 10", /--size must be at most 9/],
    ["--join known --dead-after 1s", /--dead-after must be at least twice/],
    ["--join known --force-new-cluster", /holdfast disaster/],
    ["--join known --bootstrap-hosts a,b,c,d --bootstrap-expect 2", /must be from 3 to 4/],
    ["--join known --bootstrap-hosts a --bootstrap-expect 2", /must be from 1 to 1/],
    ["--advertise-address 0.0.0.0 --peer-auto-tls", /cannot reach the peer URL/],
  ] as const) {
    await assert.rejects(configOf(line).then(agentSettingsOf), { message }, line);
  }
});
