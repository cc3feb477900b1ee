/**
 * The subnet agent's figures: `node tools/run/run.mjs bench/subnet.ts`, as root, after `npm run
 * build`. It touches only network namespaces of its own.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { connect, op } from "#client";
import { holdingTimers, openLog, systemClock, systemEntropy } from "#host";
import { Flags } from "#cli";
import { SubnetAgent } from "../src/programs/subnet/agent/agent.ts";
import { Problems } from "../src/programs/subnet/agent/problems.ts";
import { AGENT_FLAGS, agentOptions } from "../src/programs/subnet/commands/daemon-flags.ts";
import { DEFAULT_PREFIX, EtcdStore, readNetwork } from "#subnet-store";
import { ROOT, start } from "../test/support/harness/process.ts";
import { Lab } from "../test/process/subnet/lab.ts";
import { systemDatagrams, systemResolver } from "../src/programs/subnet/commands/network-ports.ts";
import { SimulatedKernel } from "../test/simulated/subnet/sim/kernel.ts";

const AGENTS = 200;
const LEASES = 1_000;
const IDLE_MS = 20_000;

/**
 * Starts many subnet agents at once in this process, each with its own connection and a fake kernel
 * and files. They use flannel's `alloc` backend: routing for 200 hosts would overload one thread.
 */
async function stampede(): Promise<void> {
  const server = await start("holdfast");
  const endpoints = [server.address];
  const client = connect({ endpoints });
  const config = { Network: "10.255.0.0/16", Backend: { Type: "alloc" } };
  await client.kv.put(`${DEFAULT_PREFIX}/config`, JSON.stringify(config));
  await client.kv.put(`${DEFAULT_PREFIX}/_meta/epoch`, '{"id":"bench","generation":0}');
  const log = openLog({ level: "error", format: "json", outputs: ["stderr"] });
  const options = {
    ...agentOptions(new Flags(AGENT_FLAGS)),
    underlay: { interfaces: ["eth0"], patterns: [] },
  };
  const startMs = performance.now();
  const startCpu = process.cpuUsage();
  const started = Array.from({ length: AGENTS }, async (_, index) => {
    const kernel = new SimulatedKernel(`192.168.0.${index + 1}`);
    const files = new Map<string, string>();
    const store = new EtcdStore(() => connect({ endpoints }), DEFAULT_PREFIX);
    const ports: Parameters<typeof SubnetAgent.start>[0] = {
      clock: systemClock,
      timers: holdingTimers,
      entropy: systemEntropy,
      log,
      store,
      datagrams: systemDatagrams(log, holdingTimers),
      resolver: systemResolver(endpoints),
      files: {
        read: async (path) => files.get(path),
        write: async (path, text) => void files.set(path, text),
        remove: async (path) => void files.delete(path),
      },
      kernel: {
        read: async () => kernel.read(),
        apply: async (changes) => changes.forEach((change) => kernel.apply(change)),
        routeTowards: async () => undefined,
        ensureFirewall: async () => false,
      },
    };
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const agent = await SubnetAgent.start(ports, new Problems(systemClock, log), options, {
      ready: resolve,
      failed: reject,
    });
    await promise;
    return { agent, store };
  });
  const agents = await Promise.all(started);
  const tookMs = Math.round(performance.now() - startMs);
  const { user, system } = process.cpuUsage(startCpu);
  const { leases } = await readNetwork(client);
  const owners = new Set(leases.map(({ publicIP }) => publicIP)).size;
  console.log(
    `${AGENTS} agents: ${leases.length} subnets, ${owners} owners, ready after ${tookMs} ms (${Math.round((user + system) / 1000)} ms of CPU)`,
  );
  await Promise.all(agents.map(({ agent }) => agent.stop()));
  for (const { store } of agents) store.close();
  client.close();
  await server.dispose();
}

function putLease(index: number) {
  const [high, low] = [1 + (index >> 8), index & 255];
  const VtepMAC = `02:00:00:00:0${high}:${low.toString(16).padStart(2, "0")}`;
  const value = {
    PublicIP: `172.16.${high}.${low}`,
    BackendType: "vxlan",
    BackendData: { VNI: 1, VtepMAC },
  };
  return op.put(`${DEFAULT_PREFIX}/subnets/10.${high}.${low}.0-24`, JSON.stringify(value));
}

/** One real agent, started through bin/holdfast, on a real kernel. */
async function oneAgent(): Promise<void> {
  const lab = new Lab("holdfast", []);
  await lab.startStore();
  await lab.configure({ Network: "10.0.0.0/8", SubnetMax: "10.0.9.0", Backend: { Type: "vxlan" } });
  const host = lab.addHost();
  const flags = [
    ...host.flanneldFlags,
    "-state-dir",
    host.directory,
    "-grace-period=0s",
    "-ip-masq",
  ];
  host.agent = host.space.spawn([join(ROOT, "bin/holdfast"), "subnet", "agent", ...flags]);
  await host.ready();
  const [pid] = host.space
    .sh(`ip netns pids ${host.space.name}`)
    .split("\n")
    .filter((one) => /^\d+$/.test(one));
  const idle = async (what: string): Promise<void> => {
    await delay(IDLE_MS);
    const status = readFileSync(`/proc/${pid}/status`, "utf8");
    const megabytes = (name: string): number =>
      Math.round(Number(new RegExp(`${name}:\\s+(\\d+)`).exec(status)?.[1]) / 1024);
    console.log(
      `idle agent, ${what}: RSS ${megabytes("VmRSS")} MB, ${megabytes("RssAnon")} MB of it private`,
    );
  };
  await idle("1 lease");
  for (let first = 0; first < LEASES; first += 100) {
    const success = Array.from({ length: 100 }, (_, index) => putLease(first + index));
    await lab.client.kv.commit({ compare: [], success, failure: [] });
  }
  await idle(`${LEASES} leases`);
  const monitor = host.space.spawn(["ip", "-4", "monitor", "route"]);
  await delay(1_000);
  await lab.client.kv.txn().andThen(putLease(LEASES)).commit();
  await delay(7_000);
  console.log(
    `one more lease: ${monitor.stdout.split("\n").length - 1} route update(s) in the kernel`,
  );
  await lab.close();
}

await stampede();
await oneAgent();
