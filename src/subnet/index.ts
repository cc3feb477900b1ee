/** `holdfast subnet`, and reading a flannel network's leases for other programs. */
export { runSubnet, type SubnetProcess } from "./commands/program.ts";
export { type Lease, type LeaseRecord, parseLease } from "./format/lease.ts";
export { type NetworkConfig, parseNetworkConfig } from "./format/network-config.ts";
export { DEFAULT_PREFIX } from "./store/etcd-store.ts";
export { type LeaseReport, type NetworkReport, readNetwork } from "./store/report.ts";
