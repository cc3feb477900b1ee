/** A flannel network in etcd: its formats, and how to read and change it. */
export { allocate, fitsConfig, occupied } from "./allocation.ts";
export { DEFAULT_PREFIX, EtcdStore, namespaceOf } from "./etcd-store.ts";
export {
  type Cidr,
  cidrOf,
  contains,
  type Family,
  formatAddress,
  overlaps,
  parseAddress,
  parseCidr,
  parseHostAddress,
  parseMac,
} from "./format/address.ts";
export { attempt, FormatError, JsonFields, required } from "./format/json-fields.ts";
export {
  describeSubnets,
  formatLease,
  formatRestored,
  isSameOwner,
  type SubnetLease,
  LEASE_TTL_SECONDS,
  leaseKey,
  LEASES_PREFIX,
  listSubnets,
  type Owner,
  parseLease,
  parseLeaseKey,
  type Subnets,
  subnetsOverlap,
} from "./format/lease.ts";
export {
  isInPool,
  type NetworkConfig,
  parseNetworkConfig,
  type Pool,
  poolSize,
  type VxlanBackend,
} from "./format/network-config.ts";
export { formatSubnetFile, parseSubnetFile } from "./format/subnet-file.ts";
export { type LeaseReport, type NetworkReport, readNetwork, reportNetwork } from "./report.ts";
export {
  type Condition,
  type SubnetEntry,
  type SubnetListing,
  type Store,
  StoreError,
  type StoreEvent,
  type WatchHandler,
  type Write,
} from "./store.ts";
export { CONFIG_KEY, type Epoch, EPOCH_KEY, GRACE_KEY, parseEpoch, SubnetTable } from "./table.ts";
