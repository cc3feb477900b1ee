/** Reads a socket's kernel send queue, to tell a slow upload from a stalled one. */
import { readFile } from "node:fs/promises";
import type { Socket } from "node:net";
import { IS_LINUX } from "#host/outbound";

/** The bytes in the kernel's send queue for `socket`. Undefined on systems other than Linux. */
export async function sendQueueBytes(socket: Socket): Promise<number | undefined> {
  const { localPort, remotePort, remoteFamily } = socket;
  if (!IS_LINUX || localPort === undefined || remotePort === undefined) return undefined;
  const path = `/proc/self/net/${remoteFamily === "IPv6" ? "tcp6" : "tcp"}`;
  // If the kernel's socket table is unreadable, only completed writes count as upload progress.
  const table = await readFile(path, "latin1").catch(() => "");
  const [local, remote] = [localPort, remotePort].map((port) => port.toString(16).padStart(4, "0"));
  // The columns are: local address, remote address, state (01 is established), send queue.
  const bytes = new RegExp(`:${local} \\w+:${remote} 01 (\\w+):`, "i").exec(table)?.[1];
  return bytes === undefined ? undefined : Number.parseInt(bytes, 16);
}
