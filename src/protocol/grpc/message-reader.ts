/**
 * Parses gRPC messages (compression flag, length, payload) from a stream. A message may be split
 * across DATA frames and socket chunks at any point.
 *
 * A message within one chunk is returned as a view of it. Otherwise it is assembled in a buffer
 * that grows as bytes arrive, so a large length prefix alone cannot force a large allocation.
 */
import { errorText } from "#base";
import { Code } from "#errors";
import {
  BUDGET_LOW_SHARE,
  KEPT_CHUNK_RATIO,
  MESSAGE_GROWTH,
  MESSAGE_PREFIX_BYTES,
  MESSAGE_START_BYTES,
} from "./limits.ts";

/** Memory budget for partial and undelivered messages, shared by a connection's streams. */
export class BufferBudget {
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Whether so much of the memory budget is used that incoming data should be throttled
   * (held-streams.ts).
   */
  get isLow(): boolean {
    return this.#bytes >= this.#bytesMax * BUDGET_LOW_SHARE;
  }

  /** Reserves `bytes`. Returns false, reserving nothing, if that would exceed the limit. */
  take(bytes: number): boolean {
    if (this.#bytes + bytes > this.#bytesMax) return false;
    this.#bytes += bytes;
    return true;
  }

  give(bytes: number): void {
    this.#bytes -= bytes;
  }
}

export interface MessageFault {
  readonly code: Code;
  readonly message: string;
}

/**
 * Decompresses gzip data. Returns undefined if the result would exceed `bytesMax`, and throws if
 * the data is not gzip.
 */
export type Gunzip = (compressed: Buffer, bytesMax: number) => Buffer | undefined;

export class MessageReader {
  /** Set on a fatal stream error. From then on, `read` returns undefined. */
  fault: MessageFault | undefined = undefined;
  readonly #messageBytesMax: number;
  readonly #budget: BufferBudget;
  readonly #encoding: string;
  readonly #gunzip: Gunzip | undefined;
  #chunk: Buffer | undefined = undefined;
  #lo = 0;
  #hi = 0;
  #isCompressed = false;
  #prefix = 0;
  #prefixLength = 0;
  /** Length of the message under way; -1 between messages. */
  #length = -1;
  #assembly: Buffer | undefined = undefined;
  #assembled = 0;

  /** `encoding` is the value of the peer's grpc-encoding header. */
  constructor(messageBytesMax: number, budget: BufferBudget, encoding: string, gunzip?: Gunzip) {
    this.#gunzip = encoding === "gzip" ? gunzip : undefined;
    this.#messageBytesMax = messageBytesMax;
    this.#budget = budget;
    this.#encoding = encoding;
  }

  /** Supplies `chunk[lo, hi)`. Call `read` until it returns undefined before feeding again. */
  feed(chunk: Buffer, lo: number, hi: number): void {
    this.#chunk = chunk;
    this.#lo = lo;
    this.#hi = hi;
  }

  /** The next whole message; undefined when there is none yet or `fault` is set. */
  read(): Buffer | undefined {
    const message = this.#readFramed();
    return message !== undefined && this.#isCompressed ? this.#inflate(message) : message;
  }

  #inflate(compressed: Buffer): Buffer | undefined {
    const max = this.#messageBytesMax;
    try {
      const message = this.#gunzip?.(compressed, max);
      if (message !== undefined) return message;
      const text = `grpc: received message after decompression larger than max ${max}`;
      this.fault = { code: Code.RESOURCE_EXHAUSTED, message: text };
    } catch (error) {
      const text = `grpc: failed to decompress the received message: ${errorText(error)}`;
      this.fault = { code: Code.INTERNAL, message: text };
    }
    return undefined;
  }

  #readFramed(): Buffer | undefined {
    if (this.fault !== undefined || this.#chunk === undefined) return undefined;
    if (this.#length < 0 && !this.#readPrefix(this.#chunk)) return undefined;
    const available = this.#hi - this.#lo;
    if (this.#assembly === undefined && available >= this.#length) {
      const lo = this.#lo;
      this.#lo += this.#length;
      this.#length = -1;
      return this.#chunk.subarray(lo, this.#lo);
    }
    return this.#assemble(this.#chunk, available);
  }

  /** Whether a message has been partly received. */
  get isInside(): boolean {
    return this.#length >= 0 || this.#prefixLength > 0;
  }

  /** Releases the partial message and returns its memory to the budget. */
  close(): void {
    if (this.#assembly !== undefined) this.#budget.give(this.#assembly.length);
    this.#assembly = undefined;
    this.#chunk = undefined;
  }

  #readPrefix(chunk: Buffer): boolean {
    while (this.#prefixLength < MESSAGE_PREFIX_BYTES) {
      if (this.#lo >= this.#hi) {
        this.#chunk = undefined;
        return false;
      }
      const byte = chunk[this.#lo] as number;
      this.#lo += 1;
      if (this.#prefixLength === 0) this.#checkFlag(byte);
      else this.#prefix = this.#prefix * 256 + byte;
      this.#prefixLength += 1;
    }
    const length = this.#prefix;
    this.#prefix = 0;
    this.#prefixLength = 0;
    if (this.fault !== undefined) return false;
    if (length > this.#messageBytesMax) {
      const max = this.#messageBytesMax;
      const text = `grpc: received message larger than max (${length} vs. ${max})`;
      this.fault = { code: Code.RESOURCE_EXHAUSTED, message: text };
      return false;
    }
    this.#length = length;
    return true;
  }

  #checkFlag(flag: number): void {
    this.#isCompressed = flag === 1;
    if (flag === 0 || (flag === 1 && this.#gunzip !== undefined)) return;
    if (flag !== 1) {
      const text = `grpc: received unexpected payload format ${flag}`;
      this.fault = { code: Code.INTERNAL, message: text };
    } else if (this.#encoding === "" || this.#encoding === "identity") {
      const text = "grpc: compressed flag set with identity or empty encoding";
      this.fault = { code: Code.INTERNAL, message: text };
    } else {
      this.fault = noDecompressor(this.#encoding);
    }
  }

  #assemble(chunk: Buffer, available: number): Buffer | undefined {
    const part = Math.min(available, this.#length - this.#assembled);
    const target = this.#ensureCapacity(this.#assembled + part);
    if (target === undefined) return undefined;
    chunk.copy(target, this.#assembled, this.#lo, this.#lo + part);
    this.#assembled += part;
    this.#lo += part;
    if (this.#assembled < this.#length) {
      this.#chunk = undefined;
      return undefined;
    }
    this.#budget.give(target.length);
    this.#assembly = undefined;
    this.#assembled = 0;
    const length = this.#length;
    this.#length = -1;
    return target.length === length ? target : target.subarray(0, length);
  }

  #ensureCapacity(bytes: number): Buffer | undefined {
    const current = this.#assembly;
    if (current !== undefined && current.length >= bytes) return current;
    const growth = this.#budget.isLow ? 2 : MESSAGE_GROWTH;
    const grown = current === undefined ? MESSAGE_START_BYTES : current.length * growth;
    const wanted = Math.min(this.#length, Math.max(bytes, grown));
    if (!this.#budget.take(wanted - (current?.length ?? 0))) {
      const text = "grpc: too many incomplete messages on this connection";
      this.fault = { code: Code.RESOURCE_EXHAUSTED, message: text };
      return undefined;
    }
    const larger = Buffer.allocUnsafeSlow(wanted);
    if (current !== undefined) current.copy(larger, 0, 0, this.#assembled);
    this.#assembly = larger;
    return larger;
  }
}

export function noDecompressor(encoding: string): MessageFault {
  return {
    code: Code.UNIMPLEMENTED,
    message: `grpc: Decompressor is not installed for grpc-encoding ${JSON.stringify(encoding)}`,
  };
}

/**
 * Copies `message` if it is a small view of a large buffer, so that keeping the message does not
 * keep that whole buffer in memory.
 */
export function compact(message: Buffer): Buffer {
  const isSmallPart = message.buffer.byteLength > message.length * KEPT_CHUNK_RATIO;
  return isSmallPart ? Buffer.from(message) : message;
}
