/**
 * The first instructions of a single executable. They call `memfd_create` a few times, and jump to
 * the entry point of Node.js. addons.ts loads the native addons from those files.
 *
 * An addon can only be loaded from a file, and JavaScript cannot make a file in memory without an
 * addon. A temporary file fails where every writable directory is mounted with noexec.
 */
import type { Architecture } from "../tree.ts";
import { MEMORY_FILE_COUNT, MEMORY_FILE_NAME } from "./addons.ts";

export function word(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32LE(value | 0);
  return bytes;
}

/** Preserves rdx and rsp, which the entry point reads. */
function x64(distance: number): Buffer[] {
  return [
    [0xbb, ...word(MEMORY_FILE_COUNT)], // mov ebx, count
    [0x48, 0x8d, 0x3d, ...word(21)], // lea rdi, [name]
    [0xbe, ...word(1)], // mov esi, MFD_CLOEXEC
    [0xb8, ...word(319)], // again: mov eax, SYS_memfd_create
    [0x0f, 0x05], // syscall
    [0xff, 0xcb], // dec ebx
    [0x75, 0xf5], // jnz again
    [0xe9, ...word(distance - 33)], // jmp entry, counted from the end of these 33 bytes
  ].map((bytes) => Buffer.from(bytes));
}

/** Preserves x0 and sp, which the entry point reads. */
function arm64(distance: number): Buffer[] {
  return [
    0x10000010, // adr x16, .
    0xaa0003e9, // mov x9, x0
    0xd280000a | (MEMORY_FILE_COUNT << 5), // mov x10, count
    0xd2800021, // mov x1, MFD_CLOEXEC
    0xd28022e8, // mov x8, SYS_memfd_create
    0x10000120, // again: adr x0, name
    0xd4000001, // svc 0
    0xd100054a, // sub x10, x10, 1
    0xb5ffffaa, // cbnz x10, again
    0xaa0903e0, // mov x0, x9
    0x98000071, // ldrsw x17, distance
    0x8b110210, // add x16, x16, x17
    0xd61f0200, // br x16
    distance,
  ].map(word);
}

/** `distance` is the address of Node.js's entry point minus that of this code. */
export function entryCode(arch: Architecture, distance: number): Buffer {
  return Buffer.concat([...{ x64, arm64 }[arch](distance), Buffer.from(`${MEMORY_FILE_NAME}\0`)]);
}
