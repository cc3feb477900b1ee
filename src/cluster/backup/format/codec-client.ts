/**
 * Runs the compression and encryption of backups (codec.ts) in a worker thread. The thread starts
 * on first use.
 */
import { SupervisedThread, type ThreadMonitor } from "#thread";
import { type Codec, type DecodeOptions, type EncodeOptions, Undecodable } from "./codec.ts";
import type { CodecMethods } from "./codec-worker.ts";

type Chunks = AsyncIterable<Uint8Array>;

export class ThreadCodec implements Codec {
  readonly #thread: SupervisedThread<CodecMethods>;

  constructor(monitor?: ThreadMonitor) {
    this.#thread = new SupervisedThread({
      feature: "backup encoding",
      entry: ["codec-worker", import.meta.url],
      monitor,
    });
  }

  encode(input: Chunks, options: EncodeOptions): Chunks {
    return this.#thread.stream("encode", options, { input, ownsInput: true });
  }

  async *decode(input: Chunks, options: DecodeOptions): Chunks {
    try {
      yield* this.#thread.stream("decode", options, { input });
    } catch (error) {
      const { name, message, isWrongKey } = error as Undecodable;
      throw name === "Undecodable" ? new Undecodable(message, isWrongKey) : error;
    }
  }

  close(): Promise<void> {
    return this.#thread.close();
  }
}
