/** Counts the load on a member by client and by key prefix, for `ctl top` and the console. */
export { ClientLoad, type Grouping, RETAINED_SECONDS } from "./client-load.ts";
export { loadFindings } from "./dominance.ts";
export { Meter } from "./meter.ts";
export { meteredMethods } from "./metered-methods.ts";
