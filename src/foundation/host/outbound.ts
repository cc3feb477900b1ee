/**
 * The entry point for programs that only make outgoing connections. It omits the servers,
 * certificates and logging, which are slow to load.
 */
export { bootClock } from "./boot-clock.ts";
export { systemClock } from "./clock.ts";
export { connect, type ConnectOptions } from "./connect.ts";
export { systemEntropy } from "./entropy.ts";
export { NameLookup } from "./name-lookup.ts";
export { bypassesProxy, isLoopback } from "./no-proxy.ts";
export { IS_LINUX } from "./platform.ts";
export { lookupSrv } from "./srv-lookup.ts";
export { holdingTimers, systemTimers } from "./timers.ts";
export { trusting } from "./trust-store.ts";
