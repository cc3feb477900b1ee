/** Reports the health of a standby host, including whether it could run a member. */
import type { AgentState } from "#assessment";
import { errorText } from "#base";
import { requireSpaceForStore, WriteCheck } from "#datadir";
import type { Reporter } from "#exchange";
import { FileCheck, hostDisk, systemClock, systemTimers } from "#host";
import { type Logger, type Timer, waitAtMost } from "#io";
import { failing, type Finding } from "#runbook";
import type { ServerConfig } from "../config/config.ts";
import { agentFindings, tlsFileFindings } from "./settings.ts";
import type { ClientPorts } from "../listeners/client-ports.ts";
import type { PeerPorts } from "../listeners/peer-ports.ts";
import { requireWitness } from "../process/writable-paths.ts";
import { HostReporter } from "./host-reporter.ts";
import type { IdleBucket } from "./idle-bucket.ts";
import { IdleOutput } from "./idle-output.ts";
import { placeOf } from "./place.ts";
import { OwnRevocations } from "./revocations.ts";
import type { TokenKey } from "./token-key.ts";

const PERIOD_MS = 5_000;
/**
 * The longest wait for disk checks, in case the disk hangs. It applies before the first health
 * report, and when the standby closes in order to start a member.
 */
const WAIT_MS = 1_000;
/**
 * The host is considered cut off after this many checks in a row in which no other host responds.
 */
const ALONE_CHECKS = 3;
const START_PATHS = "--data-dir or --witness-dir";

export interface StandbyHealthOptions {
  readonly config: ServerConfig;
  readonly ports: Pick<ClientPorts, "tls">;
  readonly peerPorts: Pick<PeerPorts, "diallingTls" | "secret" | "tls">;
  readonly tokenKey: TokenKey;
  readonly clusterId: () => string | undefined;
  /** The names of the other hosts that respond. */
  readonly neighbors: () => readonly string[];
  readonly agentState: () => AgentState;
  /** Checks write access to the backup bucket. Undefined if backups do not go to a bucket. */
  readonly bucket: IdleBucket | undefined;
  readonly logger: Pick<Logger, "outputProblem">;
}

export class StandbyHealth {
  readonly reporter: Reporter;
  readonly #options: StandbyHealthOptions;
  readonly #writes: WriteCheck;
  readonly #timer: Timer;
  readonly #start = new FileCheck(START_PATHS, () => this.#checkStart());
  /**
   * Checks of the audit log, witness and backup locations. A member can serve even while writes to
   * them fail, so a full disk there does not make this host unfit to run a member.
   */
  readonly #audit: IdleOutput | undefined;
  readonly #witness: IdleOutput | undefined;
  readonly #backups: IdleOutput | IdleBucket | undefined;
  #aloneChecks = 0;
  #lastNeighbors: readonly string[] = [];

  constructor(options: StandbyHealthOptions) {
    this.#options = options;
    const { config, ports, peerPorts, clusterId, tokenKey } = options;
    const { dataDirectory, walDirectory, audit, flags } = config;
    if (audit?.path !== undefined) this.#audit = new IdleOutput("audit-log", audit.path, "file");
    if (flags["witness-dir"])
      this.#witness = new IdleOutput("witness-dir", flags["witness-dir"], "directory");
    this.#backups = options.bucket ?? IdleOutput.ofBackups(config);
    this.#writes = new WriteCheck(hostDisk, [dataDirectory, walDirectory ?? []].flat(), 0);
    this.#timer = systemTimers.every(PERIOD_MS, () => this.#tick());
    this.#tick();
    const checks = Promise.all([this.#start.run(), tokenKey.refresh()]);
    const isChecked = waitAtMost(systemTimers, WAIT_MS, checks);
    const tls = { secret: peerPorts.secret, clientTls: ports.tls, peerTls: peerPorts.tls };
    this.reporter = new HostReporter({
      host: {
        ...{ config, isAgent: true, diallingTls: peerPorts.diallingTls, ...tls },
        get signer() {
          return tokenKey.signer;
        },
      },
      revocations: new OwnRevocations({ ...tls, name: config.name }),
      place: placeOf(config, true),
      clusterId,
      role: () =>
        isChecked.then(() => ({
          agent: options.agentState(),
          clientUrls: config.advertiseClientUrls,
          faults: [],
          findings: () => this.#findings(),
        })),
    });
  }

  /** Why a member could not start here; undefined if no problem is known. */
  get unfitness(): string | undefined {
    return (
      this.#writes.problem(systemClock.monotonicMs()) ??
      this.#options.tokenKey.failure ??
      this.#start.failure ??
      this.#audit?.refusal ??
      this.#options.ports.tls?.failure ??
      this.#isolation()
    );
  }

  /**
   * Returns a message if no other host responds. If this host previously reached exactly one peer,
   * the message includes that peer's name, since the peer may be at fault.
   */
  #isolation(): string | undefined {
    if (this.#aloneChecks < ALONE_CHECKS || this.#options.neighbors().length > 0) return undefined;
    const before = this.#lastNeighbors.length === 1 ? `, but ${this.#lastNeighbors[0]} did` : "";
    const advice = "check the firewalls on both sides, its DNS and its TLS files";
    return `no other host responds to it${before}; ${advice}`;
  }

  async close(): Promise<void> {
    this.#timer.cancel();
    await waitAtMost(systemTimers, WAIT_MS, this.#writes.idle());
  }

  #tick(): void {
    const neighbors = this.#options.neighbors();
    this.#aloneChecks = neighbors.length === 0 ? this.#aloneChecks + 1 : 0;
    if (neighbors.length > 0) this.#lastNeighbors = neighbors;
    this.#writes.tick(systemClock.monotonicMs());
    void this.#start.run();
    void this.#options.tokenKey.refresh();
    this.#audit?.check();
  }

  /** Checks what a member needs in order to start, beyond what the running agent already has. */
  async #checkStart(): Promise<string | undefined> {
    const { config } = this.#options;
    try {
      await requireSpaceForStore(hostDisk, config.dataDirectory);
      await requireWitness(config);
      return undefined;
    } catch (error) {
      return errorText(error);
    }
  }

  #findings(): Finding[] {
    const { config, ports, peerPorts, logger } = this.#options;
    const { name } = config;
    const audit = this.#audit?.refusal ? undefined : this.#audit?.check();
    const witness = this.#start.failure ? undefined : this.#witness?.check();
    return [
      ...failing("standby-unfit", name, this.unfitness),
      ...failing("audit-log-failing", name, audit),
      ...failing("witness-failing", name, witness),
      ...failing("backup-failing", name, this.#backups?.check()),
      ...failing("log-output-failing", name, logger.outputProblem),
      ...agentFindings(config),
      ...tlsFileFindings(config, ports, peerPorts),
    ];
  }
}
