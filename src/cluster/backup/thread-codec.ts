/** Runs codec.ts in a worker thread (codec-thread.ts), which starts with the first stream. */
import { MessageChannel, Worker } from "node:worker_threads";
import { receiveChunks, sendChunks } from "#thread";
import { type Codec, type DecodeOptions, type EncodeOptions, Undecodable } from "./codec.ts";
import type { CodecJob } from "./codec-thread.ts";

export class ThreadCodec implements Codec {
  #thread: { readonly worker: Worker; failure?: Error } | undefined;
  #isClosed = false;

  encode(chunks: AsyncIterable<Uint8Array>, encode: EncodeOptions): AsyncIterable<Uint8Array> {
    return this.#run({ encode }, chunks);
  }

  decode(chunks: AsyncIterable<Uint8Array>, decode: DecodeOptions): AsyncIterable<Uint8Array> {
    return this.#run({ decode }, chunks);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#thread?.worker.terminate();
  }

  async *#run(job: CodecJob, chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    if (this.#isClosed) throw new Error("the backup location is closed");
    this.#thread ??= this.#start();
    const thread = this.#thread;
    const [input, output] = [new MessageChannel(), new MessageChannel()];
    const request = { ...job, input: input.port2, output: output.port2 };
    thread.worker.postMessage(request, [input.port2, output.port2]);
    const results = receiveChunks(output.port1);
    let inputError: unknown;
    sendChunks(input.port1, chunks, "encode" in job).catch((error: unknown) => {
      inputError = error;
      output.port1.close();
    });
    try {
      yield* results;
    } catch (error) {
      const { message, cause } = error as Error & { cause?: { isWrongKey: boolean } };
      throw (
        inputError ??
        (cause && new Undecodable(message, cause.isWrongKey)) ??
        thread.failure ??
        error
      );
    } finally {
      input.port1.close();
      output.port1.close();
    }
  }

  #start(): { readonly worker: Worker; failure?: Error } {
    const suffix = import.meta.url.endsWith(".ts") ? "ts" : "js";
    const worker = new Worker(new URL(`./codec-thread.${suffix}`, import.meta.url), {
      resourceLimits: { maxYoungGenerationSizeMb: 4 },
    });
    const thread: { readonly worker: Worker; failure?: Error } = { worker };
    // Only the ports of a running stream keep the process alive.
    worker.unref();
    worker.on("error", (error) => {
      thread.failure = error as Error;
    });
    worker.on("exit", () => {
      this.#thread = undefined;
    });
    return thread;
  }
}
