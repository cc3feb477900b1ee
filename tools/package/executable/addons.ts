/** Runs in a single executable: loads its native addons from the files of entry-code.ts. */
import { closeSync, existsSync, fstatSync, openSync, readlinkSync, writeSync } from "node:fs";
import { getRawAsset } from "node:sea";

/** The packages that have an addon, and its path in node_modules. */
export const ADDONS: Readonly<Record<string, string>> = {
  lmdb: "@lmdb/lmdb-linux-ARCH/node.napi.glibc.node",
  koffi: "@koromix/koffi-linux-ARCH/linux_ARCH/koffi.node",
  bcrypt: "bcrypt/prebuilds/linux-ARCH/bcrypt.glibc.node",
  "fs-native-extensions": "fs-native-extensions/prebuilds/linux-ARCH/fs-native-extensions.node",
};

const STANDARD_STREAMS = 3;
/** The files get the lowest free numbers, so only inherited descriptors come before them. */
const DESCRIPTORS_SEARCHED = 65_536;

export const MEMORY_FILE_NAME = "holdfast-addon";
/** A standard stream that the caller has closed takes up one file. */
export const MEMORY_FILE_COUNT: number = Object.keys(ADDONS).length + STANDARD_STREAMS;

const pathOf = (fd: number): string => `/proc/self/fd/${fd}`;

function isMemoryFile(fd: number): boolean {
  const path = pathOf(fd);
  return existsSync(path) && readlinkSync(path).startsWith(`/memfd:${MEMORY_FILE_NAME}`);
}

/** Opens closed standard streams on /dev/null, as Node.js does. The log would fill the memory. */
export function repairStandardStreams(): void {
  for (let fd = 0; fd < STANDARD_STREAMS; fd += 1) {
    if (!isMemoryFile(fd)) continue;
    closeSync(fd);
    openSync("/dev/null", "r+");
  }
}

/** Every thread finds the same file, and so shares one instance of the library, as LMDB needs. */
function memoryFileOf(name: string): number {
  let earlier = Object.keys(ADDONS).indexOf(name);
  for (let fd = STANDARD_STREAMS; fd < DESCRIPTORS_SEARCHED; fd += 1) {
    if (!isMemoryFile(fd)) continue;
    if (earlier === 0) return fd;
    earlier -= 1;
  }
  throw new Error(
    `cannot load ${name} from ${process.execPath}: ` +
      "mount /proc, and allow the system call memfd_create",
  );
}

/** Returns the exports of the addon of the package `name`. */
export function loadAddon(name: string): unknown {
  const fd = memoryFileOf(name);
  const bytes = new Uint8Array(getRawAsset(`${name}.node`));
  // Threads that get here together write the same bytes to the same places.
  let at = fstatSync(fd).size;
  while (at < bytes.length) at += writeSync(fd, bytes, at, bytes.length - at, at);
  const addon = { exports: {} };
  process.dlopen(addon, pathOf(fd));
  return addon.exports;
}
