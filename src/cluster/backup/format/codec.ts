/**
 * Compression (zstd) and encryption (age) of backup files, as streams. The stock `age` and `zstd`
 * programs reverse both. Members and tools run this in a worker thread (codec-client.ts).
 */
import { createHash } from "node:crypto";
import type { Transform } from "node:stream";
import zlib from "node:zlib";
import { errorText, freeBuffer } from "#base";
import { withChecksum } from "./snapshot-file.ts";

export interface EncodeOptions {
  /** Whether to append the content's SHA-256 before compressing. Snapshots need this checksum. */
  readonly addsChecksum: boolean;
  readonly isCompressed: boolean;
  /** age recipients. Without any, the file is not encrypted. */
  readonly recipients: readonly string[];
}

export interface DecodeOptions {
  readonly isCompressed: boolean;
  /** age identities, if the file is encrypted. */
  readonly identities: readonly string[] | undefined;
}

type Chunks = AsyncIterable<Uint8Array>;

/**
 * Encodes and decodes streams. The caller owns the output chunks. An error thrown by the input
 * stream is rethrown unchanged.
 */
export interface Codec {
  /** Takes ownership of the input chunks. */
  encode(chunks: Chunks, options: EncodeOptions): Chunks;
  /** Throws Undecodable for bad input. */
  decode(chunks: Chunks, options: DecodeOptions): Chunks;
  /** Fails the streams in progress. */
  close(): Promise<void>;
}

export class Undecodable extends Error {
  /** True if none of the identities can decrypt the file; false if its content is corrupt. */
  readonly isWrongKey: boolean;

  constructor(message: string, isWrongKey: boolean) {
    super(message);
    this.name = "Undecodable";
    this.isWrongKey = isWrongKey;
  }
}

const OUTPUT_BYTES = 256 * 1024;
/**
 * The zstd options. On Kubernetes objects, level 1 is twice as fast as the default level, and its
 * output is only 10% larger.
 */
const COMPRESSION = {
  chunkSize: OUTPUT_BYTES,
  // Buffer two chunks, so that compression can continue while a chunk is being encrypted.
  highWaterMark: 2 * OUTPUT_BYTES,
  params: { [zlib.constants.ZSTD_c_compressionLevel]: 1, [zlib.constants.ZSTD_c_checksumFlag]: 1 },
};

/** A Codec that runs on the calling thread instead of a worker. */
export const inlineCodec: Codec = { encode, decode, close: () => Promise.resolve() };

function encode(input: Chunks, { addsChecksum, isCompressed, recipients }: EncodeOptions): Chunks {
  let chunks = addsChecksum ? withChecksum(input, createHash("sha256")) : input;
  if (isCompressed) chunks = through(zlib.createZstdCompress(COMPRESSION), chunks, true);
  return recipients.length > 0 ? encrypt(chunks, recipients) : chunks;
}

async function* decode(input: Chunks, { isCompressed, identities }: DecodeOptions): Chunks {
  let inputError: Error | undefined;
  async function* watched(): Chunks {
    try {
      yield* input;
    } catch (error) {
      inputError = error as Error;
      throw error;
    }
  }
  try {
    const chunks = identities === undefined ? watched() : decrypt(watched(), identities);
    yield* isCompressed ? decompress(chunks) : chunks;
  } catch (error) {
    if (inputError !== undefined) throw inputError;
    const message = errorText(error);
    throw new Undecodable(message, message.startsWith("no identity matched"));
  }
}

/** Frees a large chunk now. The garbage collector would let tens of MiB pile up first. */
function free({ buffer, length }: Uint8Array): void {
  if (length >= OUTPUT_BYTES && length === buffer.byteLength) freeBuffer(buffer);
}

/**
 * Pipes `chunks` through `stream`, requesting each chunk once the previous one is consumed. If
 * `owns` is true (this function owns the chunks), it reads one chunk ahead, so that this thread
 * hashes a chunk while the thread pool compresses another.
 */
async function* through(stream: Transform, chunks: Chunks, owns: boolean): Chunks {
  const write = async (chunk: Uint8Array): Promise<void> => {
    await new Promise<void>((resolve, reject) => {
      stream.write(chunk, (error) => (error ? reject(error) : resolve()));
    });
    if (owns) free(chunk);
  };
  const feed = async (): Promise<void> => {
    let written = Promise.resolve();
    for await (const chunk of chunks) {
      await written;
      written = write(chunk);
      // A failure is reported where the promise is next awaited.
      written.catch(() => undefined);
      if (!owns) await written;
    }
    await written;
    stream.end();
  };
  feed().catch((error: Error) => stream.destroy(error));
  try {
    yield* stream;
  } finally {
    // The output can end before the input does. Stop further writes, since nothing would listen for
    // their errors.
    stream.destroy();
  }
}

async function* decompress(chunks: Chunks): Chunks {
  const stream = zlib.createZstdDecompress({ chunkSize: OUTPUT_BYTES });
  let inputBytes = 0;
  async function* counted(): Chunks {
    for await (const chunk of chunks) {
      inputBytes += chunk.length;
      yield chunk;
    }
  }
  yield* through(stream, counted(), false);
  // Detect trailing data: Node.js stops decompressing after the first frame, without an error.
  if (stream.bytesWritten < inputBytes) throw new Error("data follows the first zstd frame");
}

async function* encrypt(chunks: Chunks, recipients: readonly string[]): Chunks {
  const { Encrypter } = await import("age-encryption");
  const encrypter = new Encrypter();
  for (const recipient of recipients) encrypter.addRecipient(recipient);
  yield* await encrypter.encrypt(ReadableStream.from(chunks));
}

/**
 * The first bytes of an age file. They are checked before decrypting, because the library puts no
 * limit on how much it buffers while it reads a header.
 */
const AGE_START = Buffer.from("age-encryption.org/v1\n");

async function* decrypt(chunks: Chunks, identities: readonly string[]): Chunks {
  const { Decrypter } = await import("age-encryption");
  const decrypter = new Decrypter();
  for (const identity of identities) decrypter.addIdentity(identity);
  async function* checked(): Chunks {
    let wanted = AGE_START;
    for await (const chunk of chunks) {
      const count = Math.min(wanted.length, chunk.length);
      if (!wanted.subarray(0, count).equals(chunk.subarray(0, count))) {
        throw new Error("not an age file");
      }
      wanted = wanted.subarray(count);
      yield chunk;
    }
  }
  yield* await decrypter.decrypt(ReadableStream.from(checked()));
}
