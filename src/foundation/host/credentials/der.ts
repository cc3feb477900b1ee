/**
 * Reads PEM, and the subset of ASN.1 DER (X.690) that revocation lists need. Lists are reloaded on
 * the event loop and can be large, so only their serial numbers are looked at. Every length is
 * checked, and a malformed one throws DerError.
 */
export const DerTag = {
  INTEGER: 0x02,
  UTC_TIME: 0x17,
  GENERALIZED_TIME: 0x18,
  SEQUENCE: 0x30,
} as const;

export class DerError extends Error {
  constructor(message: string) {
    super(message);
    this.name = "DerError";
  }
}

export interface DerElement {
  readonly tag: number;
  /** A view of the parsed buffer. */
  readonly content: Buffer;
}

/** Parses the consecutive elements in `bytes`. Throws DerError. */
export function readDer(bytes: Buffer): DerElement[] {
  const elements: DerElement[] = [];
  let offset = 0;
  while (offset < bytes.length) {
    const tag = bytes[offset] as number;
    let length = bytes[offset + 1] ?? -1;
    offset += 2;
    if (length > 0x80 && length <= 0x84) {
      const count = length - 0x80;
      if (offset + count > bytes.length) throw new DerError(`length cut off at ${offset}`);
      length = bytes.readUIntBE(offset, count);
      offset += count;
    } else if (length < 0 || length >= 0x80) {
      throw new DerError(`length not supported at ${offset - 1}`);
    }
    if (offset + length > bytes.length) throw new DerError(`content cut off at ${offset}`);
    elements.push({ tag, content: bytes.subarray(offset, offset + length) });
    offset += length;
  }
  return elements;
}

const PEM_BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----([A-Za-z0-9+/=\s]+)-----END \1-----/g;

/** Contents of the PEM blocks labelled `label`. */
export function readPem(text: string, label: string): Buffer[] {
  const blocks: Buffer[] = [];
  for (const match of text.matchAll(PEM_BLOCK)) {
    if (match[1] === label) blocks.push(Buffer.from(match[2] as string, "base64"));
  }
  return blocks;
}
