/** Everything outside that the agent and the watchdog use. The simulation replaces all of it. */
import type { Clock, Entropy, Logger, Timers } from "../../io/index.ts";
import type { Kernel } from "../kernel/kernel.ts";
import type { Store } from "../store/store.ts";

export interface Files {
  /** Undefined if the file does not exist. */
  read(path: string): Promise<string | undefined>;
  /** Replaces the file atomically and durably; creates its directory. */
  write(path: string, text: string): Promise<void>;
  remove(path: string): Promise<void>;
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
}
