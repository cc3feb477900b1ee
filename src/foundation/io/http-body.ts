/** Reads a small HTTP body into one buffer. */
import type { HttpBody, HttpBodyEvents } from "./http-stream.ts";

/**
 * Reads the whole body. Rejects if the body exceeds `bytesMax`, fails, or is idle for `silenceMs`.
 * An oversized body is paused, not destroyed, so that a response can still be sent. The idle
 * timeout destroys it later.
 */
export function readAll(body: HttpBody, bytesMax: number, silenceMs: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let length = 0;
    const events: HttpBodyEvents = {
      onData: (chunk) => {
        length += chunk.length;
        if (length <= bytesMax) return void chunks.push(chunk);
        chunks.length = 0;
        reject(new Error(`body is longer than ${bytesMax} bytes`));
        body.pause();
      },
      onEnd: () => resolve(chunks.length === 1 ? (chunks[0] as Buffer) : Buffer.concat(chunks)),
      onError: reject,
    };
    body.start(events, silenceMs);
  });
}

/** Describes a response that was not the expected one. */
export function statusText(status: number, body: Buffer | string): string {
  return `status ${status}: ${body.toString().trim().slice(0, 200)}`;
}
