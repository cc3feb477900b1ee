/** Streams an object from S3. If the connection breaks or stalls, resumes at the same offset. */
import type { S3Client, S3Request } from "./client.ts";
import { Failure, hasServiceCode, invalidResponse } from "./failure.ts";
import type { HttpResponse } from "./transport.ts";

export async function* download(
  client: S3Client,
  key: string,
  offset: number,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  let position = offset;
  /** The object's ETag, set once bytes were delivered. A resumed download must match it. */
  let etag: string | undefined;
  for (let attempt = 1; ; attempt += 1) {
    const request: S3Request = {
      method: "GET",
      key,
      headers: {
        ...(position > 0 ? { range: `bytes=${position}-` } : {}),
        ...(etag === undefined ? {} : { "if-match": etag }),
      },
      // Mention s3:ListBucket too: without it, AWS reports a missing object as "access denied".
      permission: "s3:GetObject and s3:ListBucket",
      isLongTransfer: etag !== undefined,
      signal,
    };
    let response: HttpResponse | undefined;
    let size: number | undefined;
    try {
      response = await client.open(request);
      size = checkedSize(response, position, etag);
      for await (const chunk of response.body) {
        etag = response.headers.etag;
        position += chunk.length;
        attempt = 1;
        yield chunk;
      }
      response = undefined;
      if (size === undefined || position === size) return;
      throw invalidResponse(`the object ends after ${position} of ${size} bytes`);
    } catch (error) {
      response?.discard();
      if (position === size) return;
      // As with a file, there is nothing to read at or beyond the end.
      if (etag === undefined && hasServiceCode(error, "InvalidRange")) return;
      await client.backOff(request, error, attempt);
    }
  }
}

/**
 * Checks the response's ETag and range, and returns the object's size. Returns undefined for a
 * chunked response, where HTTP framing detects truncation without a size.
 */
function checkedSize(
  { status, headers }: HttpResponse,
  position: number,
  etag: string | undefined,
): number | undefined {
  if (headers.etag === undefined) throw invalidResponse("the object has no ETag");
  if (etag !== undefined && headers.etag !== etag) {
    throw new Failure("the object was replaced while it was being read; try again");
  }
  if (position > 0 || status === 206) {
    const [, first, size] = /^bytes (\d+)-\d+\/(\d+)$/.exec(headers["content-range"] ?? "") ?? [];
    if (Number(first) === position) return Number(size);
    throw invalidResponse(`the requested range from byte ${position} was ignored`);
  }
  if (headers["content-length"] !== undefined) return Number(headers["content-length"]);
  if (headers["transfer-encoding"] === "chunked") return undefined;
  throw invalidResponse("the object has no length");
}
