/**
 * etcdserverpb.ResponseHeader: field 1 of every response.
 *
 * A top-level response carries the full header, supplied by rpc/. A response inside a transaction
 * carries only the revision (FR-30).
 */
import { ByteReader, type ByteWriter } from "#base";
import {
  fieldBig,
  fieldInt,
  fieldUint,
  sizeFieldBig,
  sizeFieldInt,
  sizeFieldUint,
} from "./fields.ts";
import type { ResponseHeader } from "./messages.ts";

/** Writes the header's fields, without the enclosing tag and length. They take at most 55 bytes. */
export function encodeHeader(writer: ByteWriter, header: ResponseHeader): void {
  fieldBig(writer, 8, header.clusterId); // Field 1
  fieldBig(writer, 16, header.memberId); // Field 2
  fieldInt(writer, 24, header.revision); // Field 3
  fieldUint(writer, 32, header.raftTerm); // Field 4
  fieldBig(writer, 40, header.leaderId ?? 0n); // Field 5
}

export function sizeHeader(header: ResponseHeader): number {
  return (
    sizeFieldBig(header.clusterId) +
    sizeFieldBig(header.memberId) +
    sizeFieldInt(header.revision) +
    sizeFieldUint(header.raftTerm) +
    sizeFieldBig(header.leaderId ?? 0n)
  );
}

/** Writes the header as field 1 of a response, with its tag and length. */
export function encodeHeaderField(writer: ByteWriter, header: ResponseHeader): void {
  writer.byte(10);
  const mark = writer.beginMessage();
  encodeHeader(writer, header);
  writer.endMessage(mark);
}

export function sizeHeaderField(header: ResponseHeader): number {
  return 2 + sizeHeader(header);
}

/** Writes the header (field 1) of a response inside a transaction, which has only the revision. */
export function encodeInnerHeaderField(writer: ByteWriter, revision: number): void {
  writer.byte(10);
  writer.byte(sizeFieldInt(revision));
  fieldInt(writer, 24, revision);
}

export function sizeInnerHeaderField(revision: number): number {
  return 2 + sizeFieldInt(revision);
}

export function emptyHeader(): ResponseHeader {
  return { clusterId: 0n, memberId: 0n, revision: 0, raftTerm: 0 };
}

/**
 * Decodes a response header into `header`. As in a protobuf merge, absent fields keep their
 * previous values.
 */
export function readHeader(reader: ByteReader, header: ResponseHeader): void {
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 8: // Field 1: cluster_id
        header.clusterId = reader.bigUint();
        break;
      case 16: // Field 2: member_id
        header.memberId = reader.bigUint();
        break;
      case 24: // Field 3: revision
        header.revision = reader.int();
        break;
      case 32: // Field 4: raft_term
        header.raftTerm = reader.uint();
        break;
      case 40: // Field 5: leader_id
        header.leaderId = reader.bigUint();
        if (header.leaderId === 0n) delete header.leaderId;
        break;
      default:
        reader.skip(tag);
    }
  }
}

/**
 * Reads only the revision of the header whose tag was just read. Returns the `revision` argument if
 * the header has none.
 */
export function readHeaderRevision(reader: ByteReader, revision: number): number {
  const outer = reader.enter();
  let found = revision;
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 24) found = reader.int();
    else reader.skip(tag);
  }
  reader.leave(outer);
  return found;
}

/** The header of any response message (its field 1). */
export function decodeHeaderOf(response: Buffer): ResponseHeader {
  const reader = new ByteReader(response);
  const header = emptyHeader();
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 10) {
      const outer = reader.enter();
      readHeader(reader, header);
      reader.leave(outer);
    } else {
      reader.skip(tag);
    }
  }
  return header;
}
