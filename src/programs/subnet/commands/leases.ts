/** `holdfast subnet list`, `reserve` and `release`. */
import { formatDuration } from "#base";
import { CliError, columns, FlagError, textFlag } from "#cli";
import { systemEntropy } from "#host/outbound";
import {
  allocate,
  type Cidr,
  CONFIG_KEY,
  describeSubnets,
  formatAddress,
  formatLease,
  GRACE_KEY,
  isInPool,
  leaseKey,
  type LeaseReport,
  LEASES_PREFIX,
  type NetworkReport,
  occupied,
  parseCidr,
  parseHostAddress,
  parseNetworkConfig,
  reportNetwork,
  type Store,
  subnetsOverlap,
  SubnetTable,
  type Write,
} from "#subnet-store";
import type { SubnetCommand } from "./context.ts";
import { STORE_FLAGS, withStore } from "./store-flags.ts";

function noteOf({ restored, overlaps }: LeaseReport): string {
  const notes = overlaps.map((subnet) => `overlaps ${subnet}`);
  return [...(restored ? ["restored, owner not seen yet"] : []), ...notes].join("; ");
}

function formatReport({
  config,
  configError,
  graceSeconds,
  leases,
  malformed,
}: NetworkReport): string {
  const summary =
    config &&
    `Network ${config.network}, backend ${config.backend}: ` +
      `${leases.length} of ${config.capacity} subnets leased`;
  const lines = [summary ?? `Warning: ${configError}`];
  if (graceSeconds !== null) lines.push(`Grace period: new hosts wait another ${graceSeconds}s`);
  for (const { key, error } of malformed) lines.push(`Malformed: ${JSON.stringify(key)}: ${error}`);
  const rows = leases.map((lease) => [
    [lease.subnet, lease.ipv6Subnet ?? ""].join(" ").trim(),
    lease.publicIP,
    lease.backend ?? "-",
    lease.vtepMAC ?? "-",
    lease.ttlSeconds === null ? "reserved" : formatDuration(lease.ttlSeconds * 1000),
    noteOf(lease),
  ]);
  const header = ["SUBNET", "PUBLIC IP", "BACKEND", "VTEP MAC", "EXPIRES", "NOTE"];
  return `${lines.join("\n")}\n${rows.length === 0 ? "" : `\n${columns([header, ...rows])}`}`;
}

export const listCommand: SubnetCommand = {
  usage: "[options]",
  arity: [0, 0],
  examples: [{ line: "holdfast subnet list -w json", says: "for scripts" }],
  flags: [
    { ...textFlag("write-out", "table", "table or json", ["table", "json"]), short: "w" },
    ...STORE_FLAGS,
  ],
  async run({ io }, _args, flags) {
    const format = flags.text("write-out");
    if (format !== "table" && format !== "json") {
      throw new FlagError(`--write-out must be table or json, not "${format}"`);
    }
    await withStore(flags, async (store) => {
      const report = await reportNetwork(store);
      io.stdout(format === "json" ? `${JSON.stringify(report)}\n` : formatReport(report));
    });
  },
};

/** Parses a subnet, also in the form used in keys: 10.244.7.0-24. */
function subnetOf(text: string): Cidr | undefined {
  return parseCidr(text.replace("-", "/"), 4);
}

async function commit(store: Store, write: Write): Promise<void> {
  if ((await store.commit([write])) === undefined) {
    throw new CliError("the lease changed meanwhile; run the command again", 1);
  }
}

/** The record that reserves subnet `v4` for the host at `publicIp`. Throws CliError if invalid. */
function planReservation(
  table: SubnetTable,
  v4: Cidr,
  publicIp: string,
): { key: string; value: string } {
  const text = table.entries.get(CONFIG_KEY)?.value;
  if (text === undefined)
    throw new CliError('no network configuration; run "holdfast subnet init"', 1);
  const config = parseNetworkConfig(text);
  const named = v4.text;
  const leases = [...table.leases.values()];
  const own = leases.find((lease) => lease.publicIp === publicIp && lease.v4.text === named);
  if (own !== undefined) return own;
  const requested = { v4, v6: undefined };
  const taken = leases.find(
    (lease) => lease.publicIp === publicIp || subnetsOverlap(lease, requested),
  );
  if (taken !== undefined) {
    throw new CliError(`${taken.publicIp} holds ${describeSubnets(taken)}; release it first`, 1);
  }
  if (!isInPool(config.v4, v4)) {
    const { min, max, subnetLength } = config.v4;
    const range = `${formatAddress(4, min)} to ${formatAddress(4, max)}`;
    throw new CliError(
      `${named} is not one of the network's /${subnetLength} subnets, ${range}`,
      1,
    );
  }
  if (table.isInGrace) {
    throw new CliError("a host may still reclaim this subnet; retry after the grace period", 1);
  }
  const subnets = allocate(
    config,
    occupied(table),
    systemEntropy.bytes(8).readBigUInt64BE(),
    requested,
  );
  if (subnets?.v4.text !== named) {
    throw new CliError(
      `${named} has a malformed lease, or no IPv6 subnet is free; see "holdfast subnet list"`,
      1,
    );
  }
  return { key: leaseKey(subnets), value: formatLease({ publicIp }) };
}

export const reserveCommand: SubnetCommand = {
  usage: "[options] <subnet> <public-ip>",
  description: "If the host already leases that subnet, its lease stops expiring.",
  arity: [2, 2],
  examples: [{ line: "holdfast subnet reserve 10.244.7.0/24 192.168.0.7", says: "pin a subnet" }],
  flags: STORE_FLAGS,
  async run({ io }, [subnet = "", address], flags) {
    const v4 = subnetOf(subnet);
    if (v4 === undefined) throw new FlagError(`"${subnet}" is not a subnet such as 10.244.7.0/24`);
    const publicIp = parseHostAddress(address, 4);
    if (publicIp === undefined) throw new FlagError(`"${address}" is not a unicast IPv4 address`);
    await withStore(flags, async (store) => {
      const table = new SubnetTable(await store.list());
      const { key, value } = planReservation(table, v4, publicIp);
      const conditions = [key, GRACE_KEY].map((one) => ({
        key: one,
        modRevision: table.revisionOf(one),
      }));
      await commit(store, { conditions, puts: [{ key, value, leaseId: 0n }] });
      io.stdout(`Reserved ${v4.text} for ${publicIp}\n`);
    });
  },
};

export const releaseCommand: SubnetCommand = {
  usage: "[options] <subnet>",
  description:
    "Stop the host's agent first: a running agent publishes the subnet again, as an ordinary\n" +
    "lease. To release a malformed lease, give its key.",
  arity: [1, 1],
  examples: [{ line: "holdfast subnet release 10.244.7.0/24", says: "after retiring its host" }],
  flags: STORE_FLAGS,
  async run({ io }, [named = ""], flags) {
    await withStore(flags, async (store) => {
      const table = new SubnetTable(await store.list());
      const exact = [named, LEASES_PREFIX + named].find(
        (key) => table.malformed.has(key) || table.leases.has(key),
      );
      const matches = occupied(table).filter(({ v4 }) => v4.text === subnetOf(named)?.text);
      const keys = exact === undefined ? matches.map(({ key }) => key) : [exact];
      const [key] = keys;
      if (key === undefined) throw new CliError(`there is no lease for ${named}`, 1);
      if (keys.length > 1) throw new CliError(`name one of these keys: ${keys.join(", ")}`, 1);
      const conditions = [{ key, modRevision: table.revisionOf(key) }];
      await commit(store, { conditions, deletes: [key] });
      const lease = table.leases.get(key);
      io.stdout(`Released ${lease ? `${describeSubnets(lease)} of ${lease.publicIp}` : named}\n`);
    });
  },
};
