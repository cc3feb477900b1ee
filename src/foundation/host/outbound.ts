/**
 * The entry point for programs that only make outgoing connections. It omits the servers,
 * certificates and logging, which are slow to load.
 */
export { bootClock } from "./system/boot-clock.ts";
export { systemClock } from "./system/clock.ts";
export { connect, type ConnectOptions } from "./net/connect.ts";
export { systemEntropy } from "./system/entropy.ts";
export { NameLookup } from "./net/name-lookup.ts";
export { bypassesProxy } from "./net/no-proxy.ts";
export { IS_LINUX } from "#native";
export { lookupSrv } from "./net/srv-lookup.ts";
export { holdingTimers, systemTimers } from "./system/timers.ts";
export { trusting } from "./credentials/trust-store.ts";
