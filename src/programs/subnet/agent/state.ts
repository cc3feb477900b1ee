/**
 * The state that an agent saves on disk, to keep running while the store is down and to restore the
 * store's keys after a data loss.
 */
import {
  type Epoch,
  FormatError,
  JsonFields,
  type SubnetLease,
  leaseKey,
  type NetworkConfig,
  parseEpoch,
  parseHostAddress,
  parseLease,
  parseLeaseKey,
  parseMac,
  parseNetworkConfig,
  required,
  type Subnets,
} from "#subnet-store";

const STATE_VERSION = 1;

/** The subnets that this host regards as its own. */
export interface Claim extends Subnets {
  /** This and the following fields are set once the store has confirmed the host's lease. */
  readonly publicIp?: string | undefined;
  readonly hostId?: string | undefined;
  readonly sinceMs?: number | undefined;
  /**
   * If the subnets are reserved, the store's epoch ID when the reservation was seen. The epoch ID
   * changes when the store loses data.
   */
  readonly reservedIn?: string | undefined;
  /** Wall time of the last renewal. */
  readonly renewedMs?: number | undefined;
}

/** The agent's copy of the network's keys, as it last read them from the store. */
export interface Cache {
  readonly config: NetworkConfig | undefined;
  readonly epoch: Epoch | undefined;
  readonly revision: number;
  readonly leases: readonly SubnetLease[];
  /** Leases that the store lost and that are not back yet. */
  readonly unrestored: readonly SubnetLease[];
}

export interface State {
  readonly prefix: string;
  readonly claim: Claim | undefined;
  /**
   * The VXLAN device's MAC address. It is reused after a reboot, so that other hosts' neighbor and
   * forwarding entries stay valid.
   */
  readonly mac: string | undefined;
  readonly macV6: string | undefined;
  readonly cache: Cache;
}

export const EMPTY_CACHE: Cache = {
  config: undefined,
  epoch: undefined,
  revision: 0,
  leases: [],
  unrestored: [],
};

function recordOf({ key, value, createRevision, modRevision, leaseId }: SubnetLease): object {
  return { key, value, createRevision, modRevision, leaseId: String(leaseId) };
}

export function formatState({ prefix, claim, mac, macV6, cache }: State): string {
  const state = {
    version: STATE_VERSION,
    prefix,
    claim: claim && { ...claim, key: leaseKey(claim), v4: undefined, v6: undefined },
    mac,
    macV6,
    config: cache.config?.text,
    epoch: cache.epoch,
    revision: cache.revision,
    leases: cache.leases.map(recordOf),
    unrestored: cache.unrestored.map(recordOf),
  };
  return `${JSON.stringify(state)}\n`;
}

function parseRecord(value: unknown): SubnetLease {
  const fields = new JsonFields(value, "a lease");
  const leaseId = fields.read("leaseId", "a decimal number", (id) =>
    typeof id === "string" && /^-?\d+$/.test(id) ? BigInt(id) : undefined,
  );
  return parseLease({
    key: required(fields.string("key"), "key"),
    value: required(fields.string("value"), "value"),
    createRevision: required(fields.integer("createRevision"), "createRevision"),
    modRevision: required(fields.integer("modRevision"), "modRevision"),
    leaseId: required(leaseId, "leaseId"),
  });
}

function parseClaim(fields: JsonFields): Claim {
  return {
    ...parseLeaseKey(required(fields.string("key"), "key")),
    publicIp: fields.read("publicIp", "an IPv4 address", (text) => parseHostAddress(text, 4)),
    hostId: fields.string("hostId"),
    sinceMs: fields.integer("sinceMs"),
    reservedIn: fields.string("reservedIn"),
    renewedMs: fields.integer("renewedMs"),
  };
}

/** Parses the contents of the state file. Throws FormatError. */
export function parseState(text: string): State {
  const fields = JsonFields.parse(text, "the state");
  const version = fields.integer("version");
  if (version !== STATE_VERSION) throw new FormatError(`unknown format version ${version}`);
  const leases = (name: string): SubnetLease[] =>
    fields.read(name, "a list", (list) =>
      Array.isArray(list) ? list.map(parseRecord) : undefined,
    ) ?? [];
  const claim = fields.object("claim");
  const epoch = fields.object("epoch");
  const config = fields.string("config");
  return {
    prefix: required(fields.string("prefix"), "prefix"),
    claim: claim && parseClaim(claim),
    mac: fields.read("mac", "a MAC address", parseMac),
    macV6: fields.read("macV6", "a MAC address", parseMac),
    cache: {
      config: config === undefined ? undefined : parseNetworkConfig(config),
      epoch: epoch && parseEpoch(epoch),
      revision: fields.integer("revision") ?? 0,
      leases: leases("leases"),
      unrestored: leases("unrestored"),
    },
  };
}
