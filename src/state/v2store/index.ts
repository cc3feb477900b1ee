export { v2StoreAsEtcdJson } from "./etcd-json.ts";
export { V2Permissions } from "./permissions.ts";
export { isV2Row } from "./rows.ts";
export { actionOf, type V2Outcome, V2Store } from "./store.ts";
export * from "./types.ts";
