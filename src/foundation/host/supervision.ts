/** The entry point for programs that supervise processes. It loads no sockets, TLS or logging. */
export { bootClock } from "./boot-clock.ts";
export {
  becomeSubreaper,
  type ChildEvent,
  isWritable,
  keepOutputBlocking,
  killGroupOnExit,
  openPipe,
  prepareExec,
  reapChildren,
  setInherited,
  setOpenFilesLimit,
  spawnGroupLeader,
} from "./children.ts";
export {
  exitWithStatus,
  handleSignals,
  maskSignals,
  raiseWithDefaultAction,
  resetSignalActions,
  signalSet,
} from "./signals.ts";
export { IS_LINUX } from "./platform.ts";
export { SystemdNotifier } from "./systemd.ts";
export {
  foregroundGroup,
  leadProcessGroup,
  ownProcessGroup,
  setForegroundGroup,
} from "./terminal.ts";
export { holdingTimers } from "./timers.ts";
