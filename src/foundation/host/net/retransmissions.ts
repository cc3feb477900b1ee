/** Asks the kernel whether a TCP connection still delivers what is written to it. */
import type { Socket } from "node:net";
import { unlessCode } from "#base";
import { IS_LINUX } from "#native";
import { call } from "../system/libc.ts";

const IPPROTO_TCP = 6;
const TCP_INFO = 11;
/** The offset of `tcpi_retransmits` in `struct tcp_info`. */
const RETRANSMITS_AT = 2;
/** Error codes with which a sandbox or an emulated kernel rejects TCP_INFO. */
const UNSUPPORTED = ["ENOPROTOOPT", "ENOTSUP", "ENOSYS", "EINVAL", "EPERM", "EACCES"];
const info = new Uint8Array(8);

/**
 * Returns how many TCP retransmission timeouts have occurred since data was last acknowledged. A
 * peer that merely reads slowly does not cause any. Returns 0 for a unix socket, or if the system
 * does not report the count.
 */
export function retransmissionsOf(socket: Socket): number {
  const fd = (socket as Socket & { _handle?: { fd?: number } | null })._handle?.fd ?? -1;
  if (!IS_LINUX || fd < 0 || socket.remotePort === undefined) return 0;
  const result = unlessCode(UNSUPPORTED, () =>
    call("getsockopt", fd, IPPROTO_TCP, TCP_INFO, info, Uint32Array.of(info.length)),
  );
  return result === undefined ? 0 : (info[RETRANSMITS_AT] as number);
}
