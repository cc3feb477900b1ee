/** Streams chunks between threads over a MessagePort, with flow control. */
import { on } from "node:events";
import type { MessagePort } from "node:worker_threads";

/** Chunks in flight, so that the sender prepares one while the receiver works on another. */
const CHUNKS_AHEAD = 2;

/**
 * Resolves when all chunks are sent or the receiver has closed the port. With `owns`, a chunk that
 * fills its buffer is moved instead of copied.
 */
export async function sendChunks(
  port: MessagePort,
  chunks: AsyncIterable<Uint8Array>,
  owns: boolean,
): Promise<void> {
  const acknowledgements = on(port, "message", { close: ["close"] });
  let sent = 0;
  for await (const chunk of chunks) {
    const isWhole = chunk.length === chunk.buffer.byteLength;
    const moved = owns && isWhole ? chunk : new Uint8Array(chunk);
    port.postMessage(moved, [moved.buffer as ArrayBuffer]);
    sent += 1;
    if (sent >= CHUNKS_AHEAD && (await acknowledgements.next()).done === true) return;
  }
  port.postMessage(null);
}

/** Throws if the port closes before the last chunk, or the sender posts an Error. */
export function receiveChunks(port: MessagePort): AsyncIterable<Uint8Array> {
  // Listen at once: the port may close before the first chunk is requested.
  const messages = on(port, "message", { close: ["close"] });
  return (async function* () {
    for await (const [message] of messages as AsyncIterable<[Uint8Array | Error | null]>) {
      if (message === null) return;
      if (!(message instanceof Uint8Array)) throw message;
      port.postMessage(true);
      yield message;
    }
    throw new Error("the stream between two threads was closed early");
  })();
}
