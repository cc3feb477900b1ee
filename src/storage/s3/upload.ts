/**
 * Uploads a stream as one S3 object. A small object takes a single PUT request, and an object
 * larger than the part size takes a multipart upload.
 */
import { setMaxListeners } from "node:events";
import { humanBytes } from "#base";
import { yieldToLoop } from "#io";
import { holdingTimers } from "#host";
import { documentOf, type Reply, type S3Client, type S3Request } from "./client.ts";
import { Failure, hasServiceCode, invalidResponse } from "./failure.ts";
import { listObjects, type UnfinishedUpload } from "./listing.ts";
import { escapeXml, textOf } from "./xml.ts";

const MIB = 1024 * 1024;
/** The smallest part size. S3 requires at least 5 MiB; 8 MiB allows objects of 78 GiB. */
const PART_BYTES_MIN = 8 * MIB;
const PARTS_MAX = 10_000;
/** The memory limit for parts being sent or filled. Two parts are always allowed, however large. */
const BUFFERED_BYTES = 32 * MIB;
const FIRST_BUFFER_BYTES = 64 * 1024;
/** The most bytes copied in one iteration of the event loop. */
const COPY_BYTES = 512 * 1024;
const XMLNS = "http://s3.amazonaws.com/doc/2006-03-01/";

/**
 * Chooses a part size with which the object can be twice as large as expected without exceeding
 * PARTS_MAX. The size is fixed up front, because Cloudflare R2 forbids changing it mid-upload.
 */
export function partBytesFor(expectedBytes: number): number {
  return Math.max(PART_BYTES_MIN, Math.ceil((2 * expectedBytes) / PARTS_MAX / MIB) * MIB);
}

export class Upload {
  readonly #client: S3Client;
  readonly #key: string;
  readonly #partBytes: number;
  readonly #objectHeaders: Readonly<Record<string, string>>;
  readonly #onProgress: (() => void) | undefined;
  readonly #cancelled = new AbortController();
  readonly #etags: string[] = [];
  /** The parts being sent, oldest first. Each resolves to its buffer, and never rejects. */
  readonly #sending: Promise<Buffer>[] = [];
  #uploadId: string | undefined;
  #parts = 0;

  constructor(client: S3Client, key: string, expectedBytes: number, onProgress?: () => void) {
    this.#client = client;
    this.#objectHeaders = {
      "content-type": "application/octet-stream",
      ...client.encryptionHeaders,
    };
    this.#onProgress = onProgress;
    this.#key = key;
    this.#partBytes = partBytesFor(expectedBytes);
    setMaxListeners(0, this.#cancelled.signal);
  }

  /**
   * Uploads the chunks. If this rejects, or is no longer awaited, the caller must call `cancel`.
   */
  async run(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    // Most objects are small, so the first buffer grows with the data.
    let buffer: Buffer = Buffer.allocUnsafeSlow(FIRST_BUFFER_BYTES);
    let filled = 0;
    for await (const chunk of chunks) {
      this.#cancelled.signal.throwIfAborted();
      for (let at = 0; at < chunk.length;) {
        if (filled === this.#partBytes) {
          buffer = await this.#exchange(buffer);
          filled = 0;
        } else if (filled === buffer.length) {
          const larger = Buffer.allocUnsafeSlow(filled < MIB ? 4 * filled : this.#partBytes);
          larger.set(buffer);
          buffer = larger;
        }
        const slice = chunk.subarray(at, at + Math.min(buffer.length - filled, COPY_BYTES));
        buffer.set(slice, filled);
        filled += slice.length;
        at += slice.length;
        // Yield periodically, or a source with its data in memory would block the event loop.
        if (filled % COPY_BYTES < slice.length) await yieldToLoop(holdingTimers);
      }
    }
    const body = buffer.subarray(0, filled);
    if (this.#uploadId === undefined) {
      await this.#call({ method: "PUT", headers: this.#objectHeaders, body }, etagOf);
      return;
    }
    const totalBytes = this.#parts * this.#partBytes + filled;
    this.#send(this.#uploadId, body);
    await Promise.all(this.#sending);
    await this.#complete(this.#uploadId, totalBytes);
  }

  /** Stops all requests. Returns the multipart upload that the caller must abort, if any. */
  async cancel(reason: unknown): Promise<UnfinishedUpload | undefined> {
    this.#cancelled.abort(reason);
    await Promise.all(this.#sending);
    return this.#uploadId === undefined ? undefined : { key: this.#key, uploadId: this.#uploadId };
  }

  /**
   * Starts uploading a full buffer as a part (never the last part), and returns an empty buffer.
   */
  async #exchange(full: Buffer): Promise<Buffer> {
    if (this.#parts + 1 === PARTS_MAX) {
      const limit = humanBytes(PARTS_MAX * this.#partBytes);
      throw new Failure(`the object exceeds ${limit}, over twice its estimated size; try again`);
    }
    this.#uploadId ??= await this.#create();
    this.#send(this.#uploadId, full);
    const buffersMax = Math.max(2, Math.floor(BUFFERED_BYTES / this.#partBytes));
    const free = this.#sending.length < buffersMax ? undefined : await this.#sending.shift();
    this.#cancelled.signal.throwIfAborted();
    return free ?? Buffer.allocUnsafeSlow(this.#partBytes);
  }

  #create(): Promise<string> {
    const headers = this.#objectHeaders;
    return this.#call({ method: "POST", query: { uploads: "" }, headers }, (reply) => {
      const uploadId = textOf(documentOf(reply, "InitiateMultipartUploadResult"), "UploadId");
      if (uploadId === "") throw invalidResponse("the upload has no ID");
      return uploadId;
    });
  }

  #send(uploadId: string, body: Buffer): void {
    const index = this.#parts;
    this.#parts += 1;
    const query = { partNumber: String(index + 1), uploadId };
    const sent = this.#call({ method: "PUT", query, body, isLongTransfer: true }, etagOf).then(
      (etag) => void (this.#etags[index] = etag),
      (error: unknown) => this.#cancelled.abort(error),
    );
    this.#sending.push(sent.then(() => body));
  }

  async #complete(uploadId: string, totalBytes: number): Promise<void> {
    const { signal } = this.#cancelled;
    signal.throwIfAborted();
    const parts = this.#etags.map(
      (etag, index) =>
        `<Part><PartNumber>${index + 1}</PartNumber><ETag>${escapeXml(etag)}</ETag></Part>`,
    );
    const request = {
      method: "POST",
      query: { uploadId },
      headers: { "content-type": "application/xml" },
      body: Buffer.from(
        `<CompleteMultipartUpload xmlns="${XMLNS}">${parts.join("")}</CompleteMultipartUpload>`,
      ),
      isLongTransfer: true,
      isSlow: true,
    } as const;
    try {
      await this.#call(request, (reply) => documentOf(reply, "CompleteMultipartUploadResult"));
    } catch (error) {
      if (!hasServiceCode(error, "NoSuchUpload")) throw error;
      // An earlier attempt, whose response was lost, may have completed the upload.
      const { objects } = await listObjects(this.#client, this.#key, signal);
      if (!objects.some(({ name, bytes }) => name === "" && bytes === totalBytes)) throw error;
    }
  }

  #call<T>(
    request: Omit<S3Request, "key" | "permission" | "signal">,
    parse: (reply: Reply) => T,
  ): Promise<T> {
    const common = { key: this.#key, permission: "s3:PutObject", signal: this.#cancelled.signal };
    return this.#client.call({ ...request, ...common, onProgress: this.#onProgress }, parse);
  }
}

/**
 * Returns the reply's ETag, or throws if there is none, which means that nothing was stored. The
 * ETag is opaque: with KMS and on R2 it is not the MD5.
 */
function etagOf({ headers }: Reply): string {
  if (headers.etag === undefined) throw invalidResponse("the stored data has no ETag");
  return headers.etag;
}

export async function abortUpload(
  client: S3Client,
  { key, uploadId }: UnfinishedUpload,
  signal: AbortSignal,
): Promise<void> {
  const permission = "s3:AbortMultipartUpload";
  const request = { method: "DELETE", key, query: { uploadId }, permission, signal } as const;
  await client
    .call(request, () => undefined)
    .catch((error: unknown) => {
      if (!hasServiceCode(error, "NoSuchUpload")) throw error;
    });
}
