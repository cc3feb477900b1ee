/**
 * Echo requests over UDP, between the addresses that hosts have in their own subnets. A host sends
 * and answers requests on the same port, so that probes between two hosts get through a stateful
 * firewall.
 */
import type { Datagrams, HostPorts, Socket } from "../agent/ports.ts";

const REQUEST = "HFP?";
const REPLY = "HFP!";
/** An echo datagram is a 4-byte kind and an 8-byte random token, followed by any padding. */
export const ECHO_BYTES_MIN = 12;
const TIMEOUT_MS = 1_000;

type EchoPorts = Pick<HostPorts, "timers" | "entropy"> & { readonly datagrams: Datagrams };

export class Echo {
  readonly #ports: EchoPorts;
  readonly #admit: (sender: string) => boolean;
  readonly #pending = new Map<string, (isAnswered: boolean) => void>();
  #socket: Socket | undefined;

  /**
   * `admit` decides by sender address which requests get a reply. A reply is never larger than its
   * request.
   */
  constructor(ports: EchoPorts, admit: (sender: string) => boolean) {
    this.#ports = ports;
    this.#admit = admit;
  }

  /** Binds the socket and starts answering. Rejects if the address or the port is not available. */
  async listen(address: string, port: number): Promise<void> {
    this.#socket = await this.#ports.datagrams.bind(address, port, (data, from, fromPort) => {
      if (data.length < ECHO_BYTES_MIN) return;
      const kind = data.toString("latin1", 0, 4);
      if (kind === REPLY) this.#pending.get(data.toString("hex", 4, ECHO_BYTES_MIN))?.(true);
      if (kind !== REQUEST || fromPort === 0 || !this.#admit(from)) return;
      this.#socket?.send(Buffer.concat([Buffer.from(REPLY), data.subarray(4)]), from, fromPort);
    });
  }

  /** Sends an echo request of `bytes` bytes. Resolves to whether a reply arrives in time. */
  ask(address: string, port: number, bytes: number): Promise<boolean> {
    if (this.#socket === undefined) return Promise.resolve(false);
    const data = Buffer.alloc(Math.max(bytes, ECHO_BYTES_MIN));
    data.write(REQUEST);
    data.set(this.#ports.entropy.bytes(ECHO_BYTES_MIN - 4), 4);
    const token = data.toString("hex", 4, ECHO_BYTES_MIN);
    return new Promise((resolve) => {
      const finish = (isAnswered: boolean): void => {
        timer.cancel();
        this.#pending.delete(token);
        resolve(isAnswered);
      };
      const timer = this.#ports.timers.after(TIMEOUT_MS, () => finish(false));
      this.#pending.set(token, finish);
      this.#socket?.send(data, address, port);
    });
  }

  close(): void {
    this.#socket?.close();
    this.#socket = undefined;
    for (const finish of this.#pending.values()) finish(false);
  }
}
