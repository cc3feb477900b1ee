/** Worker threads for side features, so that an uncaught error or a hang ends only the feature. */
export { receiveChunks, sendChunks } from "./chunk-port.ts";
export { ThreadMonitor } from "./monitor.ts";
export { serveParent } from "./parent.ts";
export { haveThreadsEnded, SupervisedThread } from "./supervised-thread.ts";
