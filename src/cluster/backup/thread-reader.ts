/** Reads a snapshot back in a worker thread (reader-thread.ts), so the member is not blocked. */
import { Worker } from "node:worker_threads";
import type { SnapshotSummary, SnapshotReader } from "./snapshot-reader.ts";
import type { ReaderReply, ReaderRequest } from "./reader-thread.ts";

export class ThreadSnapshotReader implements SnapshotReader {
  readonly #worker: Worker;
  #waiting: PromiseWithResolvers<ReaderReply> | undefined;
  #failure: Error | undefined;

  /** The thread waits for `rest` as it reads. If that rejects, so does the call in progress. */
  constructor(path: string, rest: (bytes: number) => Promise<void>) {
    const suffix = import.meta.url.endsWith(".ts") ? "ts" : "js";
    this.#worker = new Worker(new URL(`./reader-thread.${suffix}`, import.meta.url), {
      workerData: { path },
    });
    // A backup does not keep a process alive.
    this.#worker.unref();
    this.#worker.on("message", (reply: ReaderReply) => {
      if (reply.kind !== "rest") return this.#waiting?.resolve(reply);
      rest(reply.bytes).then(
        () => this.#worker.postMessage({ kind: "resume" } satisfies ReaderRequest),
        (error: Error) => this.#fail(error),
      );
    });
    this.#worker.on("error", (error) => this.#fail(error as Error));
    this.#worker.on("exit", () => this.#fail(new Error("the backup reader thread exited")));
  }

  async facts(): Promise<SnapshotSummary> {
    const reply = await this.#ask({ kind: "facts" });
    if (reply.kind !== "facts") throw new Error("unexpected reply from the backup reader thread");
    return reply.facts;
  }

  async hash(revision: number, compactRevision: number): Promise<number> {
    const reply = await this.#ask({ kind: "hash", revision, compactRevision });
    if (reply.kind !== "hash") throw new Error("unexpected reply from the backup reader thread");
    return reply.hash;
  }

  async close(): Promise<void> {
    await this.#worker.terminate();
  }

  /** Sends a request to the worker thread. Only one may be outstanding. */
  async #ask(request: ReaderRequest): Promise<ReaderReply> {
    if (this.#failure !== undefined) throw this.#failure;
    this.#waiting = Promise.withResolvers();
    this.#worker.postMessage(request);
    const reply = await this.#waiting.promise;
    if (reply.kind === "failed") throw new Error(reply.message);
    return reply;
  }

  #fail(error: Error): void {
    this.#failure ??= error;
    this.#waiting?.reject(this.#failure);
  }
}
