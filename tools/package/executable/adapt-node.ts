/**
 * Adapts a copy of Node.js for a release: it no longer needs libatomic, and with a blob it is a
 * single executable application. postject and `node --build-sea` rewrite the whole file, and cannot
 * add code.
 *
 * One segment is appended. It holds the code of compare-exchange.ts and entry-code.ts, the notes of
 * Node.js, and the blob as the note that Node.js documents. Its program header takes the place that
 * the notes have left. All other program headers stay, and with them the hardening. `strip`
 * rebuilds a file from its sections, so each addition is a section too.
 */
import { PackagingError } from "../command.ts";
import type { Architecture } from "../tree.ts";
import { COMPARE_EXCHANGE } from "./compare-exchange.ts";
import {
  E,
  entriesOf,
  type Extent,
  extentOf,
  moveContent,
  P,
  PF,
  PROGRAM_HEADER_BYTES,
  programHeadersOf,
  PT,
  read,
  roundUp,
  sectionHeadersOf,
  sectionNamed,
  setExtent,
  SHF,
  SHT,
  stringAt,
  withSections,
  write,
} from "./elf.ts";
import { entryCode } from "./entry-code.ts";

const FUSE = "NODE_SEA_FUSE_fce680ab2cc467b6e072b8b5df1996b2:";
const NOTE_NAME = "NODE_SEA_BLOB\0";
/** The largest page size of the supported systems. */
const PAGE_BYTES = 65_536;

/** Offsets in a symbol, a needed library (Verneed), its version (Vernaux) and a dynamic entry. */
const ST = { other: 5, shndx: 6, value: 8, bytes: 24 };
const VN = { cnt: 2, file: 4, aux: 8, next: 12 };
const VNA = { other: 6, name: 8 };
const D = { val: 8, bytes: 16 };
const DT_NEEDED = 1;
const STV_HIDDEN = 2;

function check(isAsExpected: boolean, what: string): asserts isAsExpected {
  if (isAsExpected) return;
  throw new PackagingError(`this Node.js has ${what}; update ${import.meta.filename}`);
}

function noteOf(blob: Buffer): Buffer {
  const head = Buffer.alloc(12 + roundUp(NOTE_NAME.length, 4));
  head.writeUInt32LE(NOTE_NAME.length);
  head.writeUInt32LE(blob.length, 4);
  head.write(NOTE_NAME, 12);
  return Buffer.concat([head, blob], head.length + roundUp(blob.length, 4));
}

/** Returns the bytes of the adapted program. Throws PackagingError. */
export function adaptNode(node: Buffer, arch: Architecture, blob?: Buffer): Buffer {
  const headers = programHeadersOf(node);
  const end = Math.max(...headers.map((it) => read(it, P.vaddr) + read(it, P.memsz)));
  const [offset, address] = [roundUp(node.length, PAGE_BYTES), roundUp(end, PAGE_BYTES)];
  const extentAt = (at: number, size: number): Extent => ({
    offset: offset + at,
    address: address + at,
    size,
  });

  const entryAt = roundUp(COMPARE_EXCHANGE[arch].length, 16);
  const entry = blob ? entryCode(arch, read(node, E.entry) - address - entryAt) : Buffer.alloc(0);
  const code = extentAt(0, roundUp(entryAt + entry.length, 8));
  const noteBytes = blob ? noteOf(blob) : Buffer.alloc(0);
  const ownNotesSize = extentOf(headerOf(node, PT.NOTE)).size;
  const note = extentAt(code.size + ownNotesSize, noteBytes.length);
  const notes = extentAt(code.size, ownNotesSize + note.size);

  const file = Buffer.concat([node], note.offset + note.size);
  file.set(COMPARE_EXCHANGE[arch], offset);
  file.set(entry, offset + entryAt);
  file.set(noteBytes, note.offset);
  addSegment(file, extentAt(0, code.size + notes.size), notes);
  replaceLibatomic(file, address, sectionHeadersOf(node).length);
  const sections = [
    { ...code, name: ".text.holdfast", type: SHT.PROGBITS, flags: SHF.ALLOC | SHF.EXECINSTR },
  ];
  if (blob) {
    const fuse = node.indexOf(`${FUSE}0`);
    check(fuse !== -1, "no support for single executables");
    file.write("1", fuse + FUSE.length);
    write(file, E.entry, address + entryAt);
    sections.push({ ...note, name: ".note.holdfast", type: SHT.NOTE, flags: SHF.ALLOC });
  }
  return withSections(file, sections);
}

function headerOf(file: Buffer, type: number): Buffer {
  const [header, ...others] = programHeadersOf(file).filter((it) => it.readUInt32LE() === type);
  check(header !== undefined && others.length === 0, "other program headers");
  return header;
}

/** The program headers are followed by the interpreter's path and the notes, and both must move. */
function addSegment(file: Buffer, segment: Extent, notes: Extent): void {
  const [table, path, ownNotes] = [PT.PHDR, PT.INTERP, PT.NOTE].map((type) =>
    extentOf(headerOf(file, type)),
  ) as [Extent, Extent, Extent];
  check(
    path.offset === table.offset + table.size &&
      ownNotes.offset === roundUp(path.offset + path.size, 4) &&
      ownNotes.size >= PROGRAM_HEADER_BYTES,
    "no space for a program header",
  );
  const movedPath = {
    offset: path.offset + PROGRAM_HEADER_BYTES,
    address: path.address + PROGRAM_HEADER_BYTES,
    size: path.size,
  };
  moveContent(file, ownNotes, notes);
  moveContent(file, path, movedPath);
  setExtent(headerOf(file, PT.NOTE), notes);
  setExtent(headerOf(file, PT.INTERP), movedPath);
  setExtent(headerOf(file, PT.PHDR), { ...table, size: table.size + PROGRAM_HEADER_BYTES });

  const load = Buffer.alloc(PROGRAM_HEADER_BYTES);
  load.writeUInt32LE(PT.LOAD);
  load.writeUInt32LE(PF.R | PF.X, P.flags);
  setExtent(load, segment);
  write(load, P.align, PAGE_BYTES);
  file.set(load, path.offset);
  file.writeUInt16LE(file.readUInt16LE(E.phnum) + 1, E.phnum);
}

/**
 * Defines libatomic's function at `address`, in the section with the index `section`. The entries
 * that ask for libatomic ask for libc instead, so that no table changes its size.
 */
function replaceLibatomic(file: Buffer, address: number, section: number): void {
  const strings = sectionNamed(file, ".dynstr");
  const [atomic, libc] = [needOf(file, "libatomic.so.1"), needOf(file, "libc.so.6")];
  const [atomicVersion, libcVersion] = [atomic, libc].map((need) =>
    need.subarray(need.readUInt32LE(VN.aux)),
  ) as [Buffer, Buffer];
  const versions = sectionNamed(file, ".gnu.version");
  const [symbol, ...others] = entriesOf(sectionNamed(file, ".dynsym"), ST.bytes).filter(
    (_, index) => versions.readUInt16LE(2 * index) === atomicVersion.readUInt16LE(VNA.other),
  );
  check(
    atomic.readUInt16LE(VN.cnt) === 1 &&
      symbol !== undefined &&
      others.length === 0 &&
      stringAt(strings, symbol.readUInt32LE()) === "__atomic_compare_exchange",
    "other uses of libatomic",
  );
  // The loader binds a hidden symbol to its own file, without a search.
  symbol.writeUInt8(STV_HIDDEN, ST.other);
  symbol.writeUInt16LE(section, ST.shndx);
  write(symbol, ST.value, address);

  for (const entry of entriesOf(sectionNamed(file, ".dynamic"), D.bytes)) {
    if (read(entry, 0) === DT_NEEDED && read(entry, D.val) === atomic.readUInt32LE(VN.file)) {
      write(entry, D.val, libc.readUInt32LE(VN.file));
    }
  }
  // A library's name, and a version's hash and name.
  libc.copy(atomic, VN.file, VN.file, VN.file + 4);
  for (const at of [0, VNA.name]) libcVersion.copy(atomicVersion, at, at, at + 4);
}

/** A view that begins at the entry for `library` in the list of needed versions. */
function needOf(file: Buffer, library: string): Buffer {
  const strings = sectionNamed(file, ".dynstr");
  let need = sectionNamed(file, ".gnu.version_r");
  while (stringAt(strings, need.readUInt32LE(VN.file)) !== library) {
    check(need.readUInt32LE(VN.next) !== 0, `no need for ${library}`);
    need = need.subarray(need.readUInt32LE(VN.next));
  }
  return need;
}
