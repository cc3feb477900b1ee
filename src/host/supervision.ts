/** The entry point for programs that supervise processes. It loads no sockets, TLS or logging. */
export { bootClock } from "./boot-clock.ts";
export { becomeSubreaper, killGroupOnExit, reapOrphans } from "./linux.ts";
export { SystemdNotifier } from "./systemd.ts";
export { holdingTimers } from "./timers.ts";
