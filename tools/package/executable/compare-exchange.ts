/**
 * The one function that Node.js takes from libatomic, which minimal systems lack and a single
 * executable cannot bring as a file:
 *
 *     bool __atomic_compare_exchange(size_t size, void *at, void *expected, void *desired, ...)
 *
 * V8 calls it only for the 8-byte heads of its free lists. Any other size traps.
 */
import type { Architecture } from "../tree.ts";
import { word } from "./entry-code.ts";

const X64 = [
  [0x48, 0x83, 0xff, 0x08], // cmp rdi, 8
  [0x75, 0x12], // jne trap
  [0x48, 0x8b, 0x02], // mov rax, [rdx]
  [0x48, 0x8b, 0x09], // mov rcx, [rcx]
  [0xf0, 0x48, 0x0f, 0xb1, 0x0e], // lock cmpxchg [rsi], rcx
  [0x48, 0x89, 0x02], // mov [rdx], rax
  [0x0f, 0x94, 0xc0], // sete al
  [0xc3], // ret
  [0x0f, 0x0b], // trap: ud2
];

const ARM64 = [
  0xf100201f, // cmp x0, 8
  0x540001a1, // b.ne trap
  0xf9400049, // ldr x9, [x2]
  0xf940006a, // ldr x10, [x3]
  0xc85ffc2b, // again: ldaxr x11, [x1]
  0xeb09017f, // cmp x11, x9
  0x54000061, // b.ne done
  0xc80cfc2a, // stlxr w12, x10, [x1]
  0x35ffff8c, // cbnz w12, again
  0xd5033f5f, // done: clrex
  0xd5033bbf, // dmb ish
  0xf900004b, // str x11, [x2]
  0x1a9f17e0, // cset w0, eq
  0xd65f03c0, // ret
  0xd4200000, // trap: brk 0
];

export const COMPARE_EXCHANGE: Readonly<Record<Architecture, Buffer>> = {
  x64: Buffer.from(X64.flat()),
  arm64: Buffer.concat(ARM64.map(word)),
};
