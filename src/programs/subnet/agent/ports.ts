/**
 * The interfaces through which the subnet agent and the watchdog do all I/O. Simulation tests
 * replace them with fakes.
 */
import type { Clock, Entropy, Logger, Timers } from "#io";
import type { Kernel } from "../kernel/kernel.ts";
import type { Store } from "#subnet-store";

export interface Files {
  /** Returns the file's contents, or undefined if it does not exist. */
  read(path: string): Promise<string | undefined>;
  /** Replaces the file atomically and durably; creates its directory. */
  write(path: string, text: string): Promise<void>;
  remove(path: string): Promise<void>;
}

export interface Socket {
  /** Sends a datagram. Send errors are ignored, and look like packet loss. */
  send(data: Buffer, address: string, port: number): void;
  close(): void;
}

/** UDP sockets and reachability checks. */
export interface Datagrams {
  bind(
    address: string,
    port: number,
    receive: (data: Buffer, address: string, port: number) => void,
  ): Promise<Socket>;
  /** Whether a machine responds at this address. One behind a firewall may not. */
  isHostUp(address: string): Promise<boolean>;
}

export interface Resolver {
  /** The host names or IP addresses of the store's endpoints. */
  readonly storeHosts: readonly string[];
  /** Rejects if the name does not resolve. */
  lookUp(name: string): Promise<string[]>;
}

export interface HostPorts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly entropy: Entropy;
  readonly log: Logger;
  readonly files: Files;
  readonly kernel: Kernel;
}

export interface Ports extends HostPorts {
  readonly store: Store;
  readonly datagrams: Datagrams;
  readonly resolver: Resolver;
}
