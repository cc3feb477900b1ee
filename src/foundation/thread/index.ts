/** Worker threads for side features, so that an uncaught error or a hang ends only the feature. */
export { receiveChunks, sendChunks } from "./chunk-port.ts";
export { type ThreadProblem, ThreadMonitor } from "./monitor.ts";
export { serveParent } from "./parent.ts";
export { SupervisedThread } from "./supervised-thread.ts";
