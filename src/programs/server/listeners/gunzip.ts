import { gunzipSync } from "node:zlib";
import { unlessCode } from "#base";

/** Inflates a gzip request, giving up with undefined as soon as it exceeds `bytesMax`. */
export function gunzip(compressed: Buffer, bytesMax: number): Buffer | undefined {
  return unlessCode(["ERR_BUFFER_TOO_LARGE"], () =>
    gunzipSync(compressed, { maxOutputLength: bytesMax }),
  );
}
