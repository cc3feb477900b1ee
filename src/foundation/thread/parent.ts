/** The side of a SupervisedThread that runs in the thread. */
import { type MessagePort, parentPort } from "node:worker_threads";

/** The thread sends it back, to show that its event loop runs. No other message may be null. */
export const PING = null;

/** Passes the parent's messages to `handle`. Returns the port for replies. */
export function serveParent(handle: (message: never) => void): MessagePort {
  const port = parentPort as MessagePort;
  return port.on("message", (message: unknown) =>
    message === PING ? port.postMessage(PING) : handle(message as never),
  );
}
