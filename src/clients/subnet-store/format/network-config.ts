/** flannel's network configuration (`<prefix>/config`), with its defaults and its rules. */
import { blockSize, type Cidr, contains, type Family, parseAddress, parseCidr } from "./address.ts";
import { FormatError, JsonFields, required } from "./json-fields.ts";

/** The subnets of one address family that hosts can be given. */
export interface Pool {
  readonly network: Cidr;
  readonly subnetLength: number;
  /** The first addresses of the lowest and of the highest subnet. */
  readonly min: bigint;
  readonly max: bigint;
}

export interface VxlanBackend {
  readonly type: "vxlan";
  readonly vni: number;
  /** The VXLAN UDP port; 0 = the kernel's default, 8472. */
  readonly port: number;
  /** The underlay's MTU. If undefined, the interface's MTU is used. */
  readonly mtu: number | undefined;
  readonly gbp: boolean;
  readonly learning: boolean;
  readonly directRouting: boolean;
}

export type Backend = VxlanBackend | { readonly type: "host-gw" | "alloc" };

export interface NetworkConfig {
  /** The configuration's JSON, as stored in etcd. */
  readonly text: string;
  readonly v4: Pool;
  readonly v6: Pool | undefined;
  readonly backend: Backend;
  readonly useNftables: boolean;
  /** The names of unrecognized fields, which are probably misspelled. flannel ignores them too. */
  readonly unknownFields: readonly string[];
}

const FAMILIES = {
  4: { prefix: "", usualLength: 24, lengthMax: 30, example: "10.244.0.0/16" },
  6: { prefix: "IPv6", usualLength: 64, lengthMax: 126, example: "fd00:10:244::/56" },
} as const;

/** Parses the configuration. Throws FormatError if it is invalid or its backend is unsupported. */
export function parseNetworkConfig(text: string): NetworkConfig {
  const fields = JsonFields.parse(text, "the network configuration");
  if (fields.boolean("EnableIPv4") === false) {
    throw new FormatError("EnableIPv4 is false, but IPv6-only networks are not supported");
  }
  const v4 = parsePool(fields, 4);
  const v6 = fields.boolean("EnableIPv6") === true ? parsePool(fields, 6) : undefined;
  const useNftables = fields.boolean("EnableNFTables") ?? false;
  const backendFields = fields.object("Backend");
  const backend = parseBackend(backendFields);
  if (backend.type === "alloc" && v6 !== undefined) {
    throw new FormatError('the backend "alloc" does not support EnableIPv6');
  }
  const unknownFields = [
    ...fields.unknownNames,
    ...(backendFields?.unknownNames ?? []).map((name) => `Backend.${name}`),
  ];
  return { text, v4, v6, backend, useNftables, unknownFields };
}

function parsePool(fields: JsonFields, family: Family): Pool {
  const { prefix, usualLength, lengthMax, example } = FAMILIES[family];
  const name = `${prefix}Network`;
  const network = required(
    fields.read(name, `a network such as "${example}"`, (value) => parseCidr(value, family)),
    name,
  );
  // Require space for at least four subnets, because the network's first subnet is not handed out.
  const lengthMin = network.prefixLength + 2;
  if (lengthMin > lengthMax) {
    throw new FormatError(`${name} ${network.text} is too small: the minimum is /${lengthMax - 2}`);
  }
  const subnetLength =
    fields.integer(`${prefix}SubnetLen`, lengthMax) || Math.max(usualLength, lengthMin);
  if (subnetLength < lengthMin) {
    throw new FormatError(
      `${name} ${network.text} must hold at least four subnets: ` +
        `set ${prefix}SubnetLen to ${lengthMin} or more`,
    );
  }
  const size = blockSize(family, subnetLength);
  const bound = (field: string): bigint | undefined => {
    const address = fields.read(field, `an IPv${family} address`, (v) => parseAddress(v, family));
    if (address === undefined || address.first === 0n) return undefined;
    if (!contains(network, address)) {
      throw new FormatError(`${field} ${address.address} is not in ${name} ${network.text}`);
    }
    if (address.first % size !== 0n) {
      throw new FormatError(`${field} ${address.address} is not on a /${subnetLength} boundary`);
    }
    return address.first;
  };
  const min = bound(`${prefix}SubnetMin`) ?? network.first + size;
  const max = bound(`${prefix}SubnetMax`) ?? network.last + 1n - size;
  if (min > max) throw new FormatError(`${prefix}SubnetMin is above ${prefix}SubnetMax`);
  return { network, subnetLength, min, max };
}

function parseBackend(fields: JsonFields | undefined): Backend {
  const type = fields?.string("Type")?.toLowerCase();
  if (type === "host-gw" || type === "alloc") return { type };
  if (fields === undefined || type !== "vxlan") {
    const named = type === undefined ? `"udp" (flannel's default)` : JSON.stringify(type);
    throw new FormatError(
      `the backend ${named} is not supported: set Backend.Type to vxlan, host-gw or alloc`,
    );
  }
  const mtu = fields.integer("MTU", 65_535) || undefined;
  if (mtu !== undefined && mtu < 576) throw new FormatError(`MTU ${mtu} is below 576`);
  return {
    type,
    vni: fields.integer("VNI", 2 ** 24 - 1) ?? 1,
    port: fields.integer("Port", 65_535) ?? 0,
    mtu,
    gbp: fields.boolean("GBP") ?? false,
    learning: fields.boolean("Learning") ?? false,
    directRouting: fields.boolean("DirectRouting") ?? false,
  };
}

/** Whether the pool could have handed out `subnet`. */
export function isInPool(pool: Pool, subnet: Cidr | undefined): subnet is Cidr {
  if (subnet?.family !== pool.network.family) return false;
  const { prefixLength, first } = subnet;
  return prefixLength === pool.subnetLength && pool.min <= first && first <= pool.max;
}

export function poolSize({ network, subnetLength, min, max }: Pool): bigint {
  return (max - min) / blockSize(network.family, subnetLength) + 1n;
}
