export { allV2Nodes, v2StoreAsEtcdJson } from "./etcd-json.ts";
export { V2_FEATURE, type V2Result } from "./feature.ts";
export { V2Permissions } from "./permissions.ts";
export { actionOf, type V2Outcome, V2Store } from "./store.ts";
export * from "./types.ts";
