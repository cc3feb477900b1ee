/**
 * Turns a copy of Node.js into a single executable application. It appends the blob as the ELF note
 * that Node.js documents, and the code of entry-code.ts. Nothing that is in the file moves.
 * postject rewrites the whole file, cannot add code, and is known to break addons on arm64.
 *
 * `strip` rebuilds a file from its sections, and puts the program headers at its start. So both
 * additions are sections, and their program headers replace two that the program does not need.
 */
import { PackagingError } from "../command.ts";
import type { Architecture } from "../tree.ts";
import { entryCode } from "./entry-code.ts";

const FUSE = "NODE_SEA_FUSE_fce680ab2cc467b6e072b8b5df1996b2:";
const NOTE_NAME = "NODE_SEA_BLOB\0";
/** The largest page size of the supported systems. */
const PAGE_BYTES = 65_536;

/** Offsets in the file header, a program header and a section header of ELF64, as in elf(5). */
const E = { entry: 24, phoff: 32, shoff: 40, phnum: 56, shnum: 60, shstrndx: 62 };
const P = { flags: 4, offset: 8, vaddr: 16, paddr: 24, filesz: 32, memsz: 40, align: 48 };
const S = { type: 4, flags: 8, addr: 16, offset: 24, size: 32, addralign: 48 };
const PROGRAM_HEADER_BYTES = 56;
const SECTION_HEADER_BYTES = 64;
const PT = { LOAD: 1, NOTE: 4, PHDR: 6 };
const PF = { X: 1, R: 4 };
const SHT = { PROGBITS: 1, NOTE: 7 };
const SHF = { ALLOC: 2, EXECINSTR: 4 };

const read = (bytes: Buffer, at: number): number => Number(bytes.readBigUInt64LE(at));
const write = (bytes: Buffer, at: number, value: number): void =>
  void bytes.writeBigUInt64LE(BigInt(value), at);
const roundUp = (value: number, unit: number): number => Math.ceil(value / unit) * unit;

/** A part of the file that is mapped into memory. */
interface Extent {
  readonly offset: number;
  readonly address: number;
  readonly size: number;
}

function programHeader(type: number, flags: number, { offset, address, size }: Extent): Buffer {
  const header = Buffer.alloc(PROGRAM_HEADER_BYTES);
  header.writeUInt32LE(type);
  header.writeUInt32LE(flags, P.flags);
  write(header, P.offset, offset);
  for (const at of [P.vaddr, P.paddr]) write(header, at, address);
  for (const at of [P.filesz, P.memsz]) write(header, at, size);
  write(header, P.align, type === PT.LOAD ? PAGE_BYTES : 4);
  return header;
}

/** `name` is an offset in the table of section names. */
function sectionHeader(name: number, type: number, flags: number, extent: Extent): Buffer {
  const header = Buffer.alloc(SECTION_HEADER_BYTES);
  header.writeUInt32LE(name);
  header.writeUInt32LE(type, S.type);
  write(header, S.flags, flags);
  write(header, S.addr, extent.address);
  write(header, S.offset, extent.offset);
  write(header, S.size, extent.size);
  write(header, S.addralign, 4);
  return header;
}

/** Copies of the `count` entries of the table at `offset`. */
function tableOf(file: Buffer, offset: number, count: number, entryBytes: number): Buffer[] {
  return Array.from({ length: count }, (_, index) =>
    Buffer.from(file.subarray(offset + index * entryBytes, offset + (index + 1) * entryBytes)),
  );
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
  const count = node.readUInt16LE(E.phnum);
  const headers = tableOf(node, read(node, E.phoff), count, PROGRAM_HEADER_BYTES);
  const loads = headers.filter((header) => header.readUInt32LE() === PT.LOAD);
  const end = Math.max(...loads.map((load) => read(load, P.vaddr) + read(load, P.memsz)));

  const offset = roundUp(node.length, PAGE_BYTES);
  const address = roundUp(end, PAGE_BYTES);
  const entry = entryCode(arch, read(node, E.entry) - address);
  const code = { offset, address, size: roundUp(entry.length, 8) };
  const noteBytes = noteOf(blob);
  const note = { offset: offset + code.size, address: address + code.size, size: noteBytes.length };
  // A program at a fixed address needs no PT_PHDR, and nothing loads Node.js's own notes.
  const table = [
    ...headers.filter((header) => ![PT.PHDR, PT.NOTE].includes(header.readUInt32LE())),
    programHeader(PT.LOAD, PF.R | PF.X, { ...code, size: code.size + note.size }),
    programHeader(PT.NOTE, PF.R, note),
  ];
  if (table.length !== count) {
    throw new PackagingError(
      `this Node.js has other program headers; update ${import.meta.filename}`,
    );
  }

  const file = Buffer.concat([node], note.offset + note.size);
  file.set(Buffer.concat(table), read(node, E.phoff));
  file.set(entry, code.offset);
  file.set(noteBytes, note.offset);
  file.write("1", fuse + FUSE.length);
  write(file, E.entry, code.address);
  return withSections(file, code, note);
}

/** Appends new tables of section names and section headers, which include `code` and `note`. */
function withSections(file: Buffer, code: Extent, note: Extent): Buffer {
  const count = file.readUInt16LE(E.shnum);
  const sections = tableOf(file, read(file, E.shoff), count, SECTION_HEADER_BYTES);
  const namesHeader = sections[file.readUInt16LE(E.shstrndx)] as Buffer;
  const oldNames = file
    .subarray(read(namesHeader, S.offset))
    .subarray(0, read(namesHeader, S.size));
  const [codeName, noteName] = [".holdfast.entry\0", ".note.holdfast\0"];
  const names = Buffer.concat([oldNames, Buffer.from(codeName + noteName)]);
  sections.push(
    sectionHeader(oldNames.length, SHT.PROGBITS, SHF.ALLOC | SHF.EXECINSTR, code),
    sectionHeader(oldNames.length + codeName.length, SHT.NOTE, SHF.ALLOC, note),
  );
  write(namesHeader, S.offset, file.length);
  write(namesHeader, S.size, names.length);
  const head = Buffer.concat([file, names], roundUp(file.length + names.length, 8));
  write(head, E.shoff, head.length);
  head.writeUInt16LE(sections.length, E.shnum);
  return Buffer.concat([head, ...sections]);
}
