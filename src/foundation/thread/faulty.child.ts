/** A thread for supervised-thread.test.ts, which does what it is told. */
import { serveParent } from "./parent.ts";

const port = serveParent((order: string) => {
  if (order === "throw") throw new Error("thrown");
  else if (order === "reject") void Promise.reject(new Error("rejected"));
  else if (order === "exit") process.exit(3);
  else if (order === "hang") Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  else port.postMessage(order);
});
