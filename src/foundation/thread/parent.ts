/** The code that runs inside a SupervisedThread's worker. It serves the parent thread's calls. */
import { performance } from "node:perf_hooks";
import { type MessagePort, parentPort, type Transferable } from "node:worker_threads";
import { ThreadCall, CALL_OVER, type ParentMessage, type ThreadMessage } from "./call.ts";

const PROGRESS_PERIOD_MS = 100;

/** A method's view of its call: it may `receive` the input, and `send` items to the caller. */
export type ServedCall = Pick<ThreadCall, "receive" | "send" | "sendChunks"> & {
  /** Buffers in the result that are transferred to the caller instead of copied. */
  moved?: readonly Transferable[] | undefined;
};

/**
 * The methods that a thread serves. If one throws, its call rejects and the thread keeps running.
 */
export type ThreadMethods = Readonly<Record<string, (request: never, call: ServedCall) => unknown>>;

let port: MessagePort | undefined;
let nextProgressMs = 0;

/** Serves concurrent calls from the parent thread. For `cleanUp`, see `ThreadOptions.cleansUp`. */
export function serveCalls(methods: ThreadMethods, cleanUp?: () => unknown): void {
  const parent = (port = parentPort as MessagePort);
  const running = new Map<number, { readonly call: ThreadCall; readonly done: Promise<void> }>();
  const serve = async (
    call: ThreadCall & ServedCall,
    method: string,
    request: never,
  ): Promise<void> => {
    try {
      call.end(await (methods[method] as ThreadMethods[string])(request, call), call.moved);
    } catch (error) {
      call.fail(error);
    }
    call.abort(CALL_OVER);
  };
  const stop = async (): Promise<void> => {
    for (const { call } of running.values()) call.abort(CALL_OVER);
    await Promise.all(Array.from(running.values(), ({ done }) => done));
    await cleanUp?.();
    parent.close();
  };
  let stopped: Promise<void> | undefined;
  parent.on("message", (message: ParentMessage) => {
    if (!("id" in message)) {
      if (message.kind === "stop") stopped ??= stop();
      else parent.postMessage({ kind: "alive" } satisfies ThreadMessage);
    } else if (message.kind === "start") {
      const { id, method, request } = message;
      const call = new ThreadCall(parent, id);
      running.set(id, {
        call,
        done: serve(call, method, request).finally(() => running.delete(id)),
      });
    } else if (message.kind === "cancel") running.get(message.id)?.call.abort(CALL_OVER);
    else running.get(message.id)?.call.accept(message);
  });
}

/**
 * Tells the supervisor that this thread is not hung. Call it after each step of long synchronous
 * work, such as reading from a slow disk. It does nothing outside a supervised thread.
 */
export function noteProgress(): void {
  if (port === undefined || performance.now() < nextProgressMs) return;
  nextProgressMs = performance.now() + PROGRESS_PERIOD_MS;
  port.postMessage({ kind: "alive" } satisfies ThreadMessage);
}

/** Passes something that belongs to no call, such as a log line, to `ThreadOptions.onNotice`. */
export function notifyParent(notice: unknown): void {
  parentPort?.postMessage({ kind: "notice", notice });
}
