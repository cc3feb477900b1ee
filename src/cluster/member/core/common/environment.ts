/** What every component may use: the member's identity, its settings and the injected I/O. */
import type { Clock, Digests, Disk, Entropy, Logger, Timers } from "#io";
import type { MemberSettings } from "./settings.ts";

export interface MemberEnvironment {
  readonly id: bigint;
  readonly clusterId: bigint;
  /**
   * The etcd version that this member reports to peers, such as "3.7.1". It is used to decide the
   * cluster version.
   */
  readonly serverVersion: string;
  readonly settings: MemberSettings;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly entropy: Entropy;
  readonly digests: Digests;
  readonly logger: Logger;
}
