/** A worker thread for supervised-thread.test.ts. It throws, exits or hangs on request. */
import { noteProgress, type ServedCall, serveCalls } from "./parent.ts";

const counter = { produced: 0, isCounting: false };

function block(ms?: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

function* count(): Generator<Uint8Array> {
  counter.isCounting = true;
  try {
    for (;;) yield Uint8Array.of((counter.produced += 1));
  } finally {
    counter.isCounting = false;
  }
}

const methods = {
  obey: (order: string) =>
    new Promise<string>((resolve) =>
      setImmediate(() => {
        if (order === "throw") throw new Error("thrown");
        else if (order === "reject") void Promise.reject(new Error("rejected"));
        else if (order === "exit") process.exit(3);
        else if (order === "hang") block();
        else if (order !== "never answer") {
          // Use many short waits, so that the thread is still busy after the process is suspended
          // and resumed.
          if (order === "be busy") for (let step = 0; step < 50; step += 1) block(10);
          resolve(order);
        }
      }),
    ),
  work() {
    for (; ; noteProgress()) block(10);
  },
  refuse() {
    throw Object.assign(new Error("no"), {
      name: "Refused",
      code: 7,
      key: Uint8Array.of(1),
      count,
    });
  },
  count: (_: undefined, call: ServedCall) => call.sendChunks(count(), true),
  counter: () => counter,
  async echo(_: undefined, call: ServedCall) {
    try {
      for await (const chunk of call.receive()) await call.send(chunk[0]);
    } catch (error) {
      await call.send((error as Error).message);
      throw error;
    }
  },
};
export type FaultyMethods = typeof methods;
serveCalls(methods);
