/** Unix datagram sockets, which Node does not have. Linux only. */
import { closeSync } from "node:fs";
import { call, O_CLOEXEC, O_NONBLOCK } from "../system/libc.ts";

const AF_UNIX = 1;
const SOCK_DGRAM = 2;
const SUN_PATH_BYTES = 108;

/** Sends one datagram without blocking. `address` is a path, or "@name" for an abstract socket. */
export function sendUnixDatagram(address: string, message: string): void {
  const path = Buffer.from(address.replace(/^@/, "\0"));
  if (path.length >= SUN_PATH_BYTES) throw new Error("the socket address is too long");
  const target = Buffer.concat([Buffer.from(Uint16Array.of(AF_UNIX).buffer), path]);
  const body = Buffer.from(message);
  const socket = call("socket", AF_UNIX, SOCK_DGRAM | O_NONBLOCK | O_CLOEXEC, 0);
  try {
    call("sendto", socket, body, body.length, 0, target, target.length);
  } finally {
    closeSync(socket);
  }
}
