/** init, list, reserve and release against a real server, and the agent's command line. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { Flags, processIo } from "#cli";
import { connect } from "#client";
import {
  AGENT_FLAGS,
  agentOptions,
  rejectUnsupported,
} from "../../../src/programs/subnet/commands/daemon-flags.ts";
import { runSubnet } from "#subnet";
import { readNetwork } from "#subnet-store";
import { commandOf } from "../../../src/programs/subnet/kernel/iproute.ts";
import {
  findUnderlay,
  type UnderlayOptions,
} from "../../../src/programs/subnet/kernel/underlay.ts";
import { poll, ROOT, start, temporaryDirectory } from "../../support/harness/process.ts";
import { holdfast, labMissing, Namespace } from "../../process/subnet/lab.ts";
import { cidr, SimulatedKernel } from "./sim/kernel.ts";

const server = await start("holdfast");
const client = connect({ endpoints: [server.address] });
after(async () => {
  client.close();
  await server.dispose();
});

/** Resolves to the exit code and all output. Each test has a prefix of its own. */
async function subnet(prefix: string, ...words: string[]): Promise<string> {
  let output = "";
  const print = (text: string | Uint8Array): void => void (output += String(text));
  const env = { FLANNELD_ETCD_ENDPOINTS: server.address, FLANNELD_ETCD_PREFIX: prefix };
  const io = { ...processIo(), stdout: print, stderr: print, env };
  const code = await runSubnet(words, { ...io, version: "test", notifyReady: () => undefined });
  // Drop warnings about overlapping networks, since the test machine may be on any network.
  return `${code} ${output.replace(/^Warning: .* on this host's .*\n/gm, "")}`;
}

function flagsOf(values: Record<string, string>): Flags {
  const flags = new Flags(AGENT_FLAGS);
  for (const spec of AGENT_FLAGS) if (spec.name in values) flags.set(spec, values[spec.name] ?? "");
  return flags;
}

test("subnet init: writes once, repeats harmlessly, and replaces only with --force", async () => {
  const init = (...words: string[]) => subnet("/init", "init", "--network", ...words);
  const described = "10.1.0.0/16 (255 subnets of /24), backend vxlan\n";
  assert.equal(await init("10.1.0.0/16", "--no-grace"), `0 Configured ${described}`);
  const { kvs } = await client.kv.get("/init/", { prefix: true });
  assert.deepEqual(
    kvs.map(({ key }) => String(key)),
    ["/init/_meta/epoch", "/init/config"],
  );
  assert.equal(String(kvs[1]?.value), '{"Network":"10.1.0.0/16","Backend":{"Type":"vxlan"}}');
  assert.equal(await init("10.1.0.0/16"), `0 Already configured: ${described}`);
  assert.match(await init("10.2.0.0/16"), /^1 Error: .*--force/);
  assert.match(
    await init("10.2.0.0/16", "--force", "--backend=udp"),
    /^1 Error: the backend "udp"/,
  );
  await subnet("/init", "reserve", "10.1.7.0/24", "192.168.0.7");
  assert.match(
    await init("10.2.0.0/16", "--force"),
    /^0 Configured 10.2[^]*10.1.7.0\/24, does not fit/,
  );
});

test("subnet init --file: UTF-8 with a BOM, or UTF-16 → both are accepted; a misspelled field → a warning", async () => {
  const path = join(temporaryDirectory("subnet"), "net-conf.json");
  const text =
    '\uFEFF{"Network": "10.1.0.0/16",\r\n "SubnetLength": 26, "Backend": {"Type": "host-gw"}}';
  for (const encoding of ["utf8", "utf16le"] as const) {
    writeFileSync(path, text, encoding);
    assert.equal(
      await subnet("/file", "init", "--file", path, "--dry-run"),
      "0 Warning: the field SubnetLength has no effect\nValid: 10.1.0.0/16 (255 subnets of /24), backend host-gw\n",
    );
  }
  assert.equal((await readNetwork(client, "/file")).config, null);
});

test("subnet reserve, list and release: create, show and remove a reservation, and reject invalid use", async () => {
  const run = (...words: string[]) => subnet("/life/", ...words);
  assert.match(await run("reserve", "10.1.7.0/24", "192.168.0.7"), /^1 .*subnet init/);
  await run("init", "--network=10.1.0.0/16");
  const { id } = await client.lease.grant(3_600);
  const value =
    '{"PublicIP":"192.168.0.8","BackendType":"vxlan","BackendData":{"VtepMAC":"02:00:00:00:00:08"}}';
  await client.kv.put("/life/subnets/10.1.10.0-24", value, { lease: id });
  await client.kv.put("/life/subnets/oops", "{}");
  assert.equal(
    await run("reserve", "10.1.7.0/24", "192.168.0.7"),
    "0 Reserved 10.1.7.0/24 for 192.168.0.7\n",
  );
  assert.match(await run("reserve", "10.1.7.0/24", "192.168.0.9"), /^1 Error: 192.168.0.7 holds/);
  assert.match(await run("reserve", "10.1.9.0/24", "192.168.0.8"), /^1 Error: 192.168.0.8 holds/);
  assert.match(await run("reserve", "10.9.0.0/24", "192.168.0.9"), /^1 .*10.1.1.0 to 10.1.255.0/);
  assert.match(await run("reserve", "10.1.9.0/24", "host9"), /^2 Error: "host9" is not/);
  const listed = await run("list");
  assert.match(
    listed,
    /^0 Network 10.1.0.0\/16, backend vxlan: 2 of 255 subnets leased\nMalformed: "subnets\/oops"/,
  );
  assert.match(
    listed,
    /^10.1.7.0\/24 +192.168.0.7 .* reserved\n10.1.10.0\/24 +192.168.0.8 +vxlan +02:00:00:00:00:08 +(1h|5\dm)/m,
  );

  await run("reserve", "10.1.10.0/24", "192.168.0.8");
  assert.equal(await run("release", "10.1.7.0/24"), "0 Released 10.1.7.0/24 of 192.168.0.7\n");
  assert.equal(await run("release", "10.1.7.0/24"), "1 Error: there is no lease for 10.1.7.0/24\n");
  assert.equal(await run("release", "oops"), "0 Released oops\n");
  const report = await readNetwork(client, "/life");
  assert.deepEqual(
    report.leases.map((one) => [one.subnet, one.reserved, one.vtepMAC]),
    [["10.1.10.0/24", true, "02:00:00:00:00:08"]],
  );
  const json = JSON.parse((await run("list", "-w", "json")).slice(2)) as typeof report;
  assert.deepEqual([json.leases, json.malformed], [report.leases, []]);

  await client.kv.put("/life/_meta/grace", "", { lease: id });
  assert.match(await run("reserve", "10.1.9.0/24", "192.168.0.9"), /^1 .*after the grace period/);
});

test("subnet agent: accepts flanneld's flags, and names a flag whose value is out of range", () => {
  const options = agentOptions(flagsOf({ "subnet-lease-renew-margin": "1439", "ip-masq": "true" }));
  assert.deepEqual(
    [options.renewMs, options.manages?.masquerade, options.prefix, options.subnetFile],
    [60_000, "random-fully", "/coreos.com/network/", "/run/flannel/subnet.env"],
  );
  const invalid = { "subnet-lease-renew-margin": "1440", "public-ip": "host", "iface-regex": "(" };
  for (const [name, value] of Object.entries(invalid)) {
    assert.throws(() => agentOptions(flagsOf({ [name]: value })), new RegExp(`--${name}`));
  }
  assert.throws(
    () => rejectUnsupported(flagsOf({ "kube-subnet-mgr": "1" }), {}),
    /--kube-subnet-mgr/,
  );
  assert.throws(() => rejectUnsupported(flagsOf({}), { FLANNELD_NETWORKS: "blue" }), /--networks/);
});

test("subnet agent: an unknown flag or interface → named in the error", {
  skip: labMissing(),
}, async (t) => {
  const space = new Namespace();
  t.after(() => space.close());
  const agent = holdfast("subnet", "agent", "-state-dir", temporaryDirectory("subnet"));
  const unknown = await space.run([...agent, "-remote=10.0.0.1:8888"]);
  assert.deepEqual(
    [unknown.code, unknown.stderr.split("\n")[0]],
    [2, "Error: flag provided but not defined: -remote"],
  );
  const missing = await space.run(agent, { env: { FLANNELD_IFACE: "eth7" } });
  assert.equal(missing.code, 1);
  assert.match(
    missing.stderr,
    /^Error: cannot choose a network interface: set --iface to one of lo/m,
  );
});

test("subnet watchdog: SIGHUP → it keeps running", { skip: labMissing() }, async (t) => {
  const space = new Namespace();
  t.after(() => space.close());
  const file = join(temporaryDirectory("subnet"), "subnet.env");
  writeFileSync(file, "FLANNEL_NETWORK=10.1.0.0/16\nFLANNEL_SUBNET=10.1.1.1/24\n");
  const watchdog = space.spawn(holdfast("subnet", "watchdog", "--subnet-file", file));
  await poll("its start", () => watchdog.stderr.includes('"ready"'));
  watchdog.send("SIGHUP");
  assert.equal(await watchdog.end("SIGTERM"), 0);
});

test("subnet agent: picks the interface by --iface, --iface-regex, --iface-can-reach, then the default route", async () => {
  const { links, entries } = new SimulatedKernel("192.168.0.1").read();
  const addresses = [{ address: "172.16.0.1", network: cidr("172.16.0.0/24") }];
  const state = {
    links: [...links, ...links.map((link) => ({ ...link, name: "eth1", index: -1, addresses }))],
    entries: [
      ...entries,
      { kind: "route", destination: cidr("0.0.0.0/0"), device: "eth1" } as const,
    ],
  };
  const kernel = {
    routeTowards: () => Promise.resolve({ device: "eth0", source: "192.168.0.1" }),
  } as never;
  const choose = async (options: Partial<UnderlayOptions>): Promise<string> => {
    const { device, publicIp } = await findUnderlay(kernel, state, {
      interfaces: [],
      patterns: [],
      ...options,
    });
    return `${device} ${publicIp}`;
  };
  assert.equal(await choose({}), "eth1 172.16.0.1");
  assert.equal(await choose({ publicIp: "192.168.0.1" }), "eth0 192.168.0.1");
  assert.equal(await choose({ publicIp: "203.0.113.1" }), "eth1 203.0.113.1");
  assert.equal(
    await choose({ interfaces: ["eth9", "192.168.0.1"], patterns: [/eth1/] }),
    "eth0 192.168.0.1",
  );
  assert.equal(await choose({ patterns: [/^172\./], canReach: "192.168.0.9" }), "eth1 172.16.0.1");
  assert.equal(await choose({ interfaces: ["eth9"], canReach: "192.168.0.9" }), "eth0 192.168.0.1");
});

test("subnet init: the network overlaps this host's or the store's → a warning", {
  skip: labMissing(),
}, async (t) => {
  const space = new Namespace();
  t.after(() => space.close());
  space.sh(`ip link add eth0 up type veth peer name far0; ip link set far0 up
    ip address add 192.168.5.10/24 dev eth0`);
  const words = ["--dry-run", "--network=192.168.0.0/16", "--etcd-endpoints=192.168.9.1:2379"];
  const { code, stderr } = await space.run(holdfast("subnet", "init", ...words));
  assert.equal(code, 0);
  assert.match(
    stderr,
    /overlaps 192.168.5.0\/24 on this host's eth0.*\n.*the store at 192.168.9.1/,
  );
});

test("subnet agent: an unsafe value that passed validation never reaches `ip -batch`", () => {
  for (const name of ["a b", "a\nlink del eth0", "-all", "a#b", ""]) {
    assert.throws(() => commandOf({ action: "delete-link", name }), /cannot pass/);
  }
});

test("subnet agent: the systemd unit's environment names only flags that exist", () => {
  const text = readFileSync(join(ROOT, "deploy/systemd/holdfast-subnet.env"), "utf8");
  const values = [...text.matchAll(/^#?FLANNELD_(\w+)=(.*)$/gm)].map(
    ([, name = "", value = ""]) => [name.toLowerCase().replaceAll("_", "-"), value] as const,
  );
  assert.ok(values.length > 3);
  for (const [name] of values)
    assert.ok(
      AGENT_FLAGS.some((spec) => spec.name === name),
      name,
    );
  assert.equal(
    agentOptions(flagsOf(Object.fromEntries(values))).manages?.masquerade,
    "random-fully",
  );
});
