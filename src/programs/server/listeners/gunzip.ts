import { gunzipSync } from "node:zlib";

/** Inflates a gzip request, giving up with undefined as soon as it exceeds `bytesMax`. */
export function gunzip(compressed: Buffer, bytesMax: number): Buffer | undefined {
  try {
    return gunzipSync(compressed, { maxOutputLength: bytesMax });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ERR_BUFFER_TOO_LARGE") return undefined;
    throw error;
  }
}
