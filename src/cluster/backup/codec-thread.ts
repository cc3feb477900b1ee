/** The worker thread of thread-codec.ts. Runs any number of streams at once. */
import { type MessagePort, parentPort } from "node:worker_threads";
import { errorText } from "#base";
import { receiveChunks, sendChunks } from "#thread";
import { type DecodeOptions, type EncodeOptions, inlineCodec, Undecodable } from "./codec.ts";

export type CodecJob = { readonly encode: EncodeOptions } | { readonly decode: DecodeOptions };
type Request = CodecJob & { readonly input: MessagePort; readonly output: MessagePort };

async function run(request: Request): Promise<void> {
  const input = receiveChunks(request.input);
  try {
    const output =
      "encode" in request
        ? inlineCodec.encode(input, request.encode)
        : inlineCodec.decode(input, request.decode);
    await sendChunks(request.output, output, false);
  } catch (error) {
    // Of an error's properties, only `message` and `cause` reach the other thread.
    const cause = error instanceof Undecodable ? { isWrongKey: error.isWrongKey } : undefined;
    request.output.postMessage(new Error(errorText(error), { cause }));
  }
}

(parentPort as MessagePort).on("message", (request: Request) => void run(request));
