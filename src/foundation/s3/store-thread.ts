/** The worker thread of thread-store.ts. Runs any number of calls at once. */
import { type MessagePort, workerData } from "node:worker_threads";
import { errorText } from "#base";
import type { LogFields, Logger } from "#io";
import { receiveChunks, sendChunks, serveParent } from "#thread";
import { openS3Store, type S3Options } from "./store.ts";

export interface StoreThreadData {
  readonly url: string;
  readonly options: Omit<S3Options, "log" | "clock">;
}

export type StoreCall =
  | { readonly method: "list"; readonly name: string; readonly after: string | undefined }
  | { readonly method: "read"; readonly name: string; readonly offset: number | undefined }
  | {
      readonly method: "write";
      readonly name: string;
      readonly chunks: MessagePort;
      readonly expectedBytes: number | undefined;
    }
  | { readonly method: "remove" | "removeUnfinished"; readonly name: string }
  | { readonly method: "close" };

/** `port` gets the chunks of a read, or else a `CallReply`. */
export type StoreRequest = StoreCall & { readonly port: MessagePort };
/** An Error has its other properties in `cause`, the only one that reaches another thread. */
export type CallReply = "progress" | { readonly value: unknown } | Error;

export interface LogLine {
  readonly level: "debug" | "info" | "warn" | "error";
  readonly message: string;
  readonly fields: LogFields | undefined;
}

/** A fast upload would otherwise wake the main thread thousands of times a second. */
const PROGRESS_PERIOD_MS = 1_000;

const parent = serveParent((request: StoreRequest) => void serve(request));
const logAt =
  (level: LogLine["level"]) =>
  (message: string, fields?: LogFields): void =>
    parent.postMessage({ level, message, fields } satisfies LogLine);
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

async function serve(request: StoreRequest): Promise<void> {
  const { port } = request;
  try {
    port.postMessage({ value: await run(request) } satisfies CallReply);
  } catch (error) {
    const cause = Object.fromEntries(Object.entries(error as Error).filter(isPlainProperty));
    port.postMessage(new Error(errorText(error), { cause }));
  }
}

function isPlainProperty([, value]: [string, unknown]): boolean {
  return typeof value !== "object" && typeof value !== "function";
}

function run(request: StoreRequest): Promise<unknown> {
  switch (request.method) {
    case "list":
      return store.list(request.name, request.after);
    case "read":
      return sendChunks(request.port, store.read(request.name, request.offset), false);
    case "write": {
      const { name, chunks, expectedBytes, port } = request;
      return store.write(name, receiveChunks(chunks), expectedBytes, progressTo(port));
    }
    case "remove":
    case "removeUnfinished":
      return store[request.method](request.name);
    case "close":
      return store.close();
  }
}

function progressTo(port: MessagePort): () => void {
  let nextMs = 0;
  return () => {
    if (performance.now() < nextMs) return;
    nextMs = performance.now() + PROGRESS_PERIOD_MS;
    port.postMessage("progress" satisfies CallReply);
  };
}
