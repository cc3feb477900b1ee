/** systemd's service notification protocol: sd_notify(3) and sd_watchdog_enabled(3). */
import { closeSync } from "node:fs";
import { call, O_CLOEXEC, O_NONBLOCK } from "../system/libc.ts";

const AF_UNIX = 1;
const SOCK_DGRAM = 2;
const SUN_PATH_BYTES = 108;

type Environment = Readonly<Record<string, string | undefined>>;

export class SystemdNotifier {
  /** The longest interval allowed between WATCHDOG=1 messages. Undefined without a watchdog. */
  readonly watchdogMs: number | undefined;
  readonly #address: string;
  readonly #onError: (message: string) => void;
  #isFailing = false;

  /** `onError` is called when sending fails, but not again until a send has succeeded. */
  constructor(environment: Environment, pid: number, onError: (message: string) => void) {
    this.#address = environment["NOTIFY_SOCKET"] ?? "";
    this.#onError = onError;
    const watchdogMs = Number(environment["WATCHDOG_USEC"] ?? "") / 1000;
    const isOurs = ["", String(pid)].includes(environment["WATCHDOG_PID"] ?? "");
    this.watchdogMs = this.#address !== "" && watchdogMs > 0 && isOurs ? watchdogMs : undefined;
  }

  /** Sends assignments such as "READY=1" in one datagram. False if nothing was sent. */
  notify(...assignments: readonly string[]): boolean {
    if (this.#address === "") return false;
    try {
      if (!/^[/@]/.test(this.#address)) throw new Error("expected a path or an @name");
      const lines = assignments.map((line) => line.replaceAll("\n", " "));
      sendUnixDatagram(this.#address, lines.join("\n"));
      this.#isFailing = false;
    } catch (error) {
      const reason = (error as Error).message;
      if (!this.#isFailing) this.#onError(`cannot notify systemd at ${this.#address}: ${reason}`);
      this.#isFailing = true;
    }
    return !this.#isFailing;
  }
}

/**
 * Sends a datagram through libc, because Node has no Unix datagram sockets. Never blocks. `address`
 * is a path, or an abstract "@name".
 */
function sendUnixDatagram(address: string, message: string): void {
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
