/** Reads a socket's kernel send queue, to tell a slow upload from a stalled one. */
import { readFile } from "node:fs/promises";
import type { Socket } from "node:net";
import { IS_LINUX } from "#host/outbound";

/** The bytes that the kernel holds for `socket`'s peer. Undefined except on Linux. */
export async function sendQueueBytes(socket: Socket): Promise<number | undefined> {
  const { localPort, remotePort, remoteFamily } = socket;
  if (!IS_LINUX || localPort === undefined || remotePort === undefined) return undefined;
  const path = `/proc/self/net/${remoteFamily === "IPv6" ? "tcp6" : "tcp"}`;
  // Without the table, only writes count as progress.
  const table = await readFile(path, "latin1").catch(() => "");
  const [local, remote] = [localPort, remotePort].map((port) => port.toString(16).padStart(4, "0"));
  // The columns are: local address, remote address, state (01 is established), send queue.
  const bytes = new RegExp(`:${local} \\w+:${remote} 01 (\\w+):`, "i").exec(table)?.[1];
  return bytes === undefined ? undefined : Number.parseInt(bytes, 16);
}
