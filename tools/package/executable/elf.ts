/** Reads and edits a little-endian ELF64 file. Fields and constants are named as in elf(5). */

/** Offsets in the file header, a program header and a section header. */
export const E = { entry: 24, phoff: 32, shoff: 40, phnum: 56, shnum: 60, shstrndx: 62 };
export const P = { flags: 4, offset: 8, vaddr: 16, paddr: 24, filesz: 32, memsz: 40, align: 48 };
export const S = { type: 4, flags: 8, addr: 16, offset: 24, size: 32, addralign: 48 };
export const PROGRAM_HEADER_BYTES = 56;
const SECTION_HEADER_BYTES = 64;
export const PT = { LOAD: 1, INTERP: 3, NOTE: 4, PHDR: 6 };
export const PF = { X: 1, R: 4 };
export const SHT = { PROGBITS: 1, NOTE: 7 };
export const SHF = { ALLOC: 2, EXECINSTR: 4 };

export const read = (bytes: Buffer, at: number): number => Number(bytes.readBigUInt64LE(at));
export const write = (bytes: Buffer, at: number, value: number): void =>
  void bytes.writeBigUInt64LE(BigInt(value), at);
export const roundUp = (value: number, unit: number): number => Math.ceil(value / unit) * unit;

/** A part of the file that is mapped into memory. */
export interface Extent {
  readonly offset: number;
  readonly address: number;
  readonly size: number;
}

export interface Section extends Extent {
  readonly name: string;
  readonly type: number;
  readonly flags: number;
}

/** Views of the entries of a table. */
export function entriesOf(table: Buffer, entryBytes: number): Buffer[] {
  return Array.from({ length: table.length / entryBytes }, (_, index) =>
    table.subarray(index * entryBytes, (index + 1) * entryBytes),
  );
}

export function stringAt(table: Buffer, at: number): string {
  return table.toString("latin1", at, table.indexOf(0, at));
}

export function programHeadersOf(file: Buffer): Buffer[] {
  const bytes = file.readUInt16LE(E.phnum) * PROGRAM_HEADER_BYTES;
  return entriesOf(file.subarray(read(file, E.phoff)).subarray(0, bytes), PROGRAM_HEADER_BYTES);
}

export function sectionHeadersOf(file: Buffer): Buffer[] {
  const bytes = file.readUInt16LE(E.shnum) * SECTION_HEADER_BYTES;
  return entriesOf(file.subarray(read(file, E.shoff)).subarray(0, bytes), SECTION_HEADER_BYTES);
}

/** A view of a section's content. */
export function contentOf(file: Buffer, header: Buffer): Buffer {
  return file.subarray(read(header, S.offset)).subarray(0, read(header, S.size));
}

function namesHeaderOf(file: Buffer): Buffer {
  return sectionHeadersOf(file)[file.readUInt16LE(E.shstrndx)] as Buffer;
}

/** A view of the content of the section `name`. It is empty if there is no such section. */
export function sectionNamed(file: Buffer, name: string): Buffer {
  const names = contentOf(file, namesHeaderOf(file));
  const header = sectionHeadersOf(file).find((it) => stringAt(names, it.readUInt32LE()) === name);
  return header === undefined ? Buffer.alloc(0) : contentOf(file, header);
}

export function extentOf(programHeader: Buffer): Extent {
  const [offset, address] = [read(programHeader, P.offset), read(programHeader, P.vaddr)];
  return { offset, address, size: read(programHeader, P.filesz) };
}

export function setExtent(programHeader: Buffer, { offset, address, size }: Extent): void {
  write(programHeader, P.offset, offset);
  for (const at of [P.vaddr, P.paddr]) write(programHeader, at, address);
  for (const at of [P.filesz, P.memsz]) write(programHeader, at, size);
}

/** Moves a segment's content and its sections. The caller must update its program header. */
export function moveContent(file: Buffer, from: Extent, to: Omit<Extent, "size">): void {
  file.copyWithin(to.offset, from.offset, from.offset + from.size);
  for (const header of sectionHeadersOf(file)) {
    const at = read(header, S.offset) - from.offset;
    if (at < 0 || at >= from.size) continue;
    write(header, S.offset, to.offset + at);
    write(header, S.addr, to.address + at);
  }
}

/** Returns the file with new tables of section names and section headers, which include `added`. */
export function withSections(file: Buffer, added: readonly Section[]): Buffer {
  let names = contentOf(file, namesHeaderOf(file));
  const headers = added.map((section) => {
    const header = Buffer.alloc(SECTION_HEADER_BYTES);
    header.writeUInt32LE(names.length);
    names = Buffer.concat([names, Buffer.from(`${section.name}\0`)]);
    header.writeUInt32LE(section.type, S.type);
    write(header, S.flags, section.flags);
    write(header, S.addr, section.address);
    write(header, S.offset, section.offset);
    write(header, S.size, section.size);
    write(header, S.addralign, 4);
    return header;
  });
  const all = [...sectionHeadersOf(file), ...headers];
  const table = roundUp(file.length + names.length, 8);
  const padding = Buffer.alloc(table - file.length - names.length);
  const result = Buffer.concat([file, names, padding, ...all]);
  write(result, E.shoff, table);
  result.writeUInt16LE(all.length, E.shnum);
  write(namesHeaderOf(result), S.offset, file.length);
  write(namesHeaderOf(result), S.size, names.length);
  return result;
}
