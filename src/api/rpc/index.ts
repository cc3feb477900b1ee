export type { ForwardedCertificates } from "./options.ts";
export { confirmingRoot } from "./service.ts";
export { ROOT_ONLY, type ServedMethod, type ServedMethods } from "./policy.ts";
export type { Service } from "./service.ts";
export { openRpc, type Rpc } from "./services.ts";
