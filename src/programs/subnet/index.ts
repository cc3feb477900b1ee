/** `holdfast subnet`, and reading a flannel network's leases for other programs. */
export { runSubnet } from "./commands/program.ts";
export { parseLease } from "./format/lease.ts";
export { DEFAULT_PREFIX } from "./store/etcd-store.ts";
export { type LeaseReport, type NetworkReport, readNetwork } from "./store/report.ts";
