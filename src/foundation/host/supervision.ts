/** The entry point for programs that supervise processes. It loads no sockets, TLS or logging. */
export { bootClock } from "./system/boot-clock.ts";
export {
  becomeSubreaper,
  type ChildEvent,
  isWritable,
  keepOutputBlocking,
  killGroupOnExit,
  openPipe,
  prepareExec,
  reapChild,
  reapChildren,
  setInherited,
  setOpenFilesLimit,
  spawnGroupLeader,
} from "./process/children.ts";
export { FORWARDED_SIGNALS } from "./process/forwarded-signals.ts";
export {
  exitWithStatus,
  handleSignals,
  maskSignals,
  raiseWithDefaultAction,
  resetSignalActions,
  signalSet,
} from "./process/signals.ts";
export { IS_LINUX } from "#native";
export { SystemdNotifier } from "./process/systemd.ts";
export {
  foregroundGroup,
  leadProcessGroup,
  ownProcessGroup,
  setForegroundGroup,
} from "./process/terminal.ts";
export {
  descendantsOf,
  isStopped,
  liveTreesOf,
  membersOfGroup,
  ownChildren,
  send,
  signalEach,
  signalTogether,
} from "./process/tree.ts";
export { holdingTimers } from "./system/timers.ts";
