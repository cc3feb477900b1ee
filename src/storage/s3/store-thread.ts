/** The worker thread that runs the S3 client on behalf of thread-store.ts. */
import { workerData } from "node:worker_threads";
import type { LogFields, Logger } from "#io";
import { notifyParent, type ServedCall, serveCalls } from "#thread";
import { openS3Store, type S3Options } from "./store.ts";

export interface StoreThreadData {
  readonly url: string;
  readonly options: Omit<S3Options, "log" | "clock">;
}

export interface LogLine {
  readonly level: "debug" | "info" | "warn" | "error";
  readonly message: string;
  readonly fields: LogFields | undefined;
}

/**
 * The minimum time between progress reports. Without it, a fast upload would wake the main thread
 * thousands of times a second.
 */
const PROGRESS_PERIOD_MS = 1_000;

const logAt =
  (level: LogLine["level"]) =>
  (message: string, fields?: LogFields): void =>
    notifyParent({ level, message, fields } satisfies LogLine);
const log: Logger = {
  debug: logAt("debug"),
  info: logAt("info"),
  warn: logAt("warn"),
  error: logAt("error"),
  isEnabled: () => true,
  child: () => log,
};
const { url, options } = workerData as StoreThreadData;
const store = openS3Store(url, { ...options, log });

const methods = {
  list: ([name, after]: [string, string | undefined]) => store.list(name, after),
  read: ([name, offset]: [string, number | undefined], call: ServedCall) =>
    call.sendChunks(store.read(name, offset), false),
  write: ([name, expectedBytes]: [string, number | undefined], call: ServedCall) =>
    store.write(name, call.receive(), expectedBytes, progressTo(call)),
  remove: (name: string) => store.remove(name),
  removeUnfinished: (name: string) => store.removeUnfinished(name),
  close: () => store.close(),
};
export type StoreMethods = typeof methods;
serveCalls(methods);

function progressTo(call: ServedCall): () => void {
  let nextMs = 0;
  return () => {
    if (performance.now() < nextMs) return;
    nextMs = performance.now() + PROGRESS_PERIOD_MS;
    // Ignore errors: sending fails only after the call has ended, when progress no longer matters.
    call.send("progress").catch(() => undefined);
  };
}
