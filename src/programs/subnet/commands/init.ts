/** The `holdfast subnet init` command, which writes the network configuration to the store. */
import { readFile } from "node:fs/promises";
import { networkInterfaces } from "node:os";
import { errorText } from "#base";
import { userText } from "#base/user-text";
import {
  CliError,
  type CliIo,
  countFlag,
  FlagError,
  type Flags,
  type FlagSpec,
  pathFlag,
  singleFlag,
  switchFlag,
  textFlag,
} from "#cli";
import { systemEntropy } from "#host/outbound";
import {
  type Cidr,
  CONFIG_KEY,
  describeSubnets,
  type Epoch,
  EPOCH_KEY,
  fitsConfig,
  type NetworkConfig,
  overlaps,
  parseAddress,
  parseCidr,
  parseNetworkConfig,
  poolSize,
  type Store,
  SubnetTable,
} from "#subnet-store";
import { isOverlayDevice } from "../kernel/kernel.ts";
import type { SubnetCommand } from "./context.ts";
import { systemResolver } from "./network-ports.ts";
import { STORE_FLAGS, withStore } from "./store-flags.ts";

const CONFIG_FLAGS: readonly FlagSpec[] = [
  singleFlag(textFlag("network", "", "IPv4 network of all containers, such as 10.244.0.0/16")),
  countFlag("subnet-len", 0, "prefix length of each host's subnet; 0 means 24, if that fits"),
  singleFlag(textFlag("ipv6-network", "", "IPv6 network of all containers; enables dual stack")),
  textFlag("backend", "vxlan", "vxlan, host-gw or alloc", ["vxlan", "host-gw", "alloc"]),
];

async function configText(flags: Flags, io: CliIo): Promise<string> {
  const path = flags.text("file");
  if (path !== "") {
    const clash = CONFIG_FLAGS.find(({ name }) => flags.isGiven(name));
    if (clash) throw new FlagError(`--file and --${clash.name} cannot be combined`);
    const bytes = path === "-" ? await io.readStdin() : await readFile(path);
    return userText(bytes, path === "-" ? "stdin" : path).trim();
  }
  if (flags.text("network") === "") throw new FlagError("give --network or --file");
  const ipv6Network = flags.text("ipv6-network");
  return JSON.stringify({
    Network: flags.text("network"),
    SubnetLen: flags.count("subnet-len") || undefined,
    ...(ipv6Network !== "" && { EnableIPv6: true, IPv6Network: ipv6Network }),
    Backend: { Type: flags.text("backend") },
  });
}

function describe({ v4, v6, backend }: NetworkConfig): string {
  const pools = (v6 ? [v4, v6] : [v4]).map(
    (pool) => `${pool.network.text} (${poolSize(pool)} subnets of /${pool.subnetLength})`,
  );
  return `${pools.join(" and ")}, backend ${backend.type}`;
}

/**
 * Warns if the container network overlaps a host's network: containers could not reach that host.
 */
async function warnOfOverlaps({ v4, v6 }: NetworkConfig, flags: Flags, io: CliIo): Promise<void> {
  const check = (cidr: Cidr | undefined, name: string): void => {
    const pool = [v4, v6].find((one) => one && cidr && overlaps(one.network, cidr));
    if (pool === undefined) return;
    io.stderr(
      `Warning: ${pool.network.text} overlaps ${name}; choose a network that no host is on\n`,
    );
  };
  const { storeHosts, lookUp } = systemResolver(flags.list("etcd-endpoints"));
  try {
    for (const [device, addresses = []] of Object.entries(networkInterfaces())) {
      if (isOverlayDevice(device) || device === "cni0") continue;
      for (const cidr of addresses.map((one) => parseCidr(one.cidr))) {
        check(cidr, `${cidr?.text} on this host's ${device}`);
      }
    }
    for (const address of new Set((await Promise.all(storeHosts.map(lookUp))).flat())) {
      check(parseAddress(address), `the store at ${address}`);
    }
  } catch (error) {
    io.stderr(`Warning: cannot check for overlapping networks: ${errorText(error)}\n`);
  }
}

async function write(store: Store, config: NetworkConfig, flags: Flags, io: CliIo): Promise<void> {
  const listing = await store.list();
  const table = new SubnetTable(listing);
  const present = table.entries.get(CONFIG_KEY)?.value;
  if (present === config.text) return io.stdout(`Already configured: ${describe(config)}\n`);
  if (present !== undefined && !flags.on("force")) {
    throw new CliError(
      `the store has another configuration; replace it with --force:\n${present}`,
      1,
    );
  }
  const puts = [{ key: CONFIG_KEY, value: config.text, leaseId: 0n }];
  if (flags.on("no-grace") && table.entries.size === 0) {
    const id = systemEntropy.bytes(16).toString("hex");
    const epoch: Epoch = { id, generation: 0, incarnation: listing.incarnation };
    puts.push({ key: EPOCH_KEY, value: JSON.stringify(epoch), leaseId: 0n });
  } else if (flags.on("no-grace")) {
    io.stderr("Warning: --no-grace has no effect, because the network already has keys\n");
  }
  const conditions = puts.map(({ key }) => ({ key, modRevision: table.revisionOf(key) }));
  if ((await store.commit([{ conditions, puts }])) === undefined) {
    throw new CliError("the network's keys changed meanwhile; run the command again", 1);
  }
  io.stdout(`Configured ${describe(config)}\n`);
  if (present !== undefined) io.stdout("Restart the agents to apply the change.\n");
  for (const lease of table.leases.values()) {
    if (fitsConfig(config, lease)) continue;
    io.stderr(
      `Warning: the lease of ${lease.publicIp}, ${describeSubnets(lease)}, does not fit it\n`,
    );
  }
}

export const initCommand: SubnetCommand = {
  usage: "[options]",
  arity: [0, 0],
  examples: [
    { line: "holdfast subnet init --network 10.244.0.0/16 --no-grace", says: "a new network" },
    { line: "holdfast subnet init --file net-conf.json --dry-run", says: "check flannel's JSON" },
  ],
  flags: [
    ...CONFIG_FLAGS,
    singleFlag(pathFlag("file", "", "flannel's network configuration as JSON; - for stdin")),
    switchFlag("dry-run", "only validate; do not contact the store"),
    switchFlag("force", "replace a different configuration"),
    switchFlag("no-grace", "the network is new: let the first hosts in without a grace period"),
    ...STORE_FLAGS,
  ],
  async run({ io }, _args, flags) {
    const config = parseNetworkConfig(await configText(flags, io));
    for (const name of config.unknownFields)
      io.stderr(`Warning: the field ${name} has no effect\n`);
    await warnOfOverlaps(config, flags, io);
    if (flags.on("dry-run")) io.stdout(`Valid: ${describe(config)}\n`);
    else await withStore(flags, (store) => write(store, config, flags, io));
  },
};
