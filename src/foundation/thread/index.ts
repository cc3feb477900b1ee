/** Calls to worker threads, so that an uncaught error or a hang there fails only those calls. */
export { ThreadMonitor } from "./monitor.ts";
export { noteProgress, notifyParent, type ServedCall, serveCalls } from "./parent.ts";
export {
  haveThreadsEnded,
  loadThreadsThrough,
  SupervisedThread,
  ThreadLost,
} from "./supervised-thread.ts";
