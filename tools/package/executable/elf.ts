/**
 * Turns a copy of Node.js into a single executable application. It appends the blob as the ELF note
 * that Node.js documents, and the code of entry-code.ts. Nothing that is in the file moves.
 * postject rewrites the whole file, cannot add code, and is known to break addons on arm64.
 */
import { PackagingError } from "../command.ts";
import type { Architecture } from "../tree.ts";
import { entryCode } from "./entry-code.ts";

const FUSE = "NODE_SEA_FUSE_fce680ab2cc467b6e072b8b5df1996b2:";
const NOTE_NAME = "NODE_SEA_BLOB\0";
/** The largest page size of the supported systems. */
const PAGE_BYTES = 65_536;

/** Offsets in the file header and in a program header of ELF64, named as in elf(5). */
const E = { entry: 24, phoff: 32, phnum: 56 };
const P = { flags: 4, offset: 8, vaddr: 16, paddr: 24, filesz: 32, memsz: 40, align: 48 };
const HEADER_BYTES = 56;
const PT = { LOAD: 1, NOTE: 4, PHDR: 6 };
const PF = { X: 1, R: 4 };

const read = (bytes: Buffer, at: number): number => Number(bytes.readBigUInt64LE(at));
const roundUp = (value: number, unit: number): number => Math.ceil(value / unit) * unit;

interface Segment {
  readonly type: number;
  readonly flags: number;
  readonly offset: number;
  readonly size: number;
}

/** `base` is the address of the file's first byte. */
function programHeader({ type, flags, offset, size }: Segment, base: number): Buffer {
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt32LE(type);
  header.writeUInt32LE(flags, P.flags);
  header.writeBigUInt64LE(BigInt(offset), P.offset);
  for (const at of [P.vaddr, P.paddr]) header.writeBigUInt64LE(BigInt(base + offset), at);
  for (const at of [P.filesz, P.memsz]) header.writeBigUInt64LE(BigInt(size), at);
  header.writeBigUInt64LE(BigInt(type === PT.LOAD ? PAGE_BYTES : 4), P.align);
  return header;
}

function noteOf(blob: Buffer): Buffer {
  const head = Buffer.alloc(12 + roundUp(NOTE_NAME.length, 4));
  head.writeUInt32LE(NOTE_NAME.length);
  head.writeUInt32LE(blob.length, 4);
  head.write(NOTE_NAME, 12);
  return Buffer.concat([head, blob], head.length + roundUp(blob.length, 4));
}

/** Returns the executable's bytes. Throws PackagingError. */
export function inject(node: Buffer, blob: Buffer, arch: Architecture): Buffer {
  const fuse = node.indexOf(`${FUSE}0`);
  if (fuse === -1) throw new PackagingError("this Node.js does not support single executables");
  const headers = Array.from({ length: node.readUInt16LE(E.phnum) }, (_, index) =>
    node.subarray(read(node, E.phoff) + index * HEADER_BYTES).subarray(0, HEADER_BYTES),
  ).filter((header) => header.readUInt32LE() !== PT.PHDR);
  const loads = headers.filter((header) => header.readUInt32LE() === PT.LOAD);
  const base = Math.min(...loads.map((load) => read(load, P.vaddr)));
  const end = Math.max(...loads.map((load) => read(load, P.vaddr) + read(load, P.memsz)));

  // Linux before 5.18 assumes that the program headers are at the base plus their file offset.
  const tableAt = roundUp(Math.max(node.length, end - base), PAGE_BYTES);
  const count = headers.length + 4;
  const codeAt = tableAt + count * HEADER_BYTES;
  const noteAt = tableAt + PAGE_BYTES;
  const note = noteOf(blob);
  const table = [
    programHeader({ type: PT.PHDR, flags: PF.R, offset: tableAt, size: codeAt - tableAt }, base),
    ...headers,
    programHeader({ type: PT.LOAD, flags: PF.R | PF.X, offset: tableAt, size: PAGE_BYTES }, base),
    programHeader({ type: PT.LOAD, flags: PF.R, offset: noteAt, size: note.length }, base),
    programHeader({ type: PT.NOTE, flags: PF.R, offset: noteAt, size: note.length }, base),
  ];

  const file = Buffer.concat([node], noteAt + note.length);
  file.set(Buffer.concat(table), tableAt);
  file.set(entryCode(arch, read(node, E.entry) - (base + codeAt)), codeAt);
  file.set(note, noteAt);
  file.write("1", fuse + FUSE.length);
  file.writeBigUInt64LE(BigInt(base + codeAt), E.entry);
  file.writeBigUInt64LE(BigInt(tableAt), E.phoff);
  file.writeUInt16LE(count, E.phnum);
  return file;
}
