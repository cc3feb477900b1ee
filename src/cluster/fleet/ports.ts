/**
 * The interfaces through which a fleet agent reaches its member, its host and the network.
 * server/agent/ and the simulator implement them.
 */
import type { Clock, Disk, Entropy, Logger, Timers } from "#io";
import type { StoredWrites } from "#lineage";
import type { CompactionRequest, RaftMember } from "#member";
import type { Choice, StartMode } from "#recovery";
import type { FactsTransport } from "#supervisor";
import type { FleetCommand } from "./plan/commands.ts";
import type { HostReport } from "./report.ts";
import type { FleetStatus } from "./status.ts";

export interface AgentSettings {
  readonly hostId: string;
  /** Whether the host id is the machine ID itself (see `usesMachineId` in host/storage.ts). */
  readonly usesMachineId: boolean;
  readonly name: string;
  readonly zone: string;
  /** The zones of --voter-zones; none if it was not given. */
  readonly voterZones: readonly string[];
  readonly compactionRequest?: CompactionRequest | undefined;
  readonly version: string;
  readonly peerUrls: readonly string[];
  /** How the peer port uses the cluster secret. Undefined if it does not. */
  readonly secretUse?: "transition" | "only" | undefined;
  readonly dataDirectory: string;
  readonly walDirectory: string | undefined;
  /** The wanted number of voters (--size), or 0 if it was not given. */
  readonly size: number;
  /**
   * Whether `size` is only an upper limit, because an orchestrator sets the number of hosts. Having
   * fewer hosts is then not a problem.
   */
  readonly isSizeLimit?: boolean;
  readonly bootstrapExpect: number;
  readonly deadAfterMs: number;
  /** The agent's intervals and timeouts are multiples of the election timeout. */
  readonly electionTimeoutMs: number;
}

export type Start =
  { readonly kind: "resume" | "bootstrap" } | Extract<StartMode, { kind: "join" }>;

/** The host could not restore its backups, and is still empty. Its report says why. */
export class RestoreWithdrawn extends Error {}

/** A crash interrupted the member's first start before it had a log. */
export class NothingToResume extends Error {
  constructor() {
    super("the data directory holds no log");
    this.name = "NothingToResume";
  }
}

/** The subset of RaftMember that the fleet agent may use. */
export type ManagedMember = Pick<
  RaftMember,
  | "id"
  | "clusterId"
  | "incarnation"
  | "clusterVersion"
  | "published"
  | "leader"
  | "raftTerm"
  | "currentRevision"
  | "isLearner"
  | "isQuarantined"
  | "serving"
  | "members"
  | "isRemovedMember"
  | "wasForcedOut"
  | "alarms"
  | "priorities"
  | "negotiation"
  | "replica"
  | "readIndex"
  | "onLeaderChange"
  | "compaction"
  | "fleet"
  | "core"
>;

export interface HostedMember {
  readonly member: ManagedMember;
  /**
   * Resolves with the reason why the member stopped by itself. "replaced" means that it has
   * repaired itself and must be restarted. An error is fatal.
   */
  readonly ended: Promise<"removed" | "replaced" | Error>;
  close(): Promise<void>;
}

export type FoundBackups = Pick<
  HostReport,
  "backups" | "backupsError" | "missingBackups" | "newest"
>;

export interface MemberHost {
  /** Starts the member. Rejects with NothingToResume, RestoreWithdrawn, or a fatal error. */
  startMember(start: Start): Promise<HostedMember>;
  /**
   * Reads from disk which writes the stopped member has. If its files are corrupt, the result marks
   * the writes as unknown.
   */
  readStoredWrites(): Promise<StoredWrites>;
  /** Puts the host in standby mode, without a member. May be called repeatedly. */
  standBy(): Promise<void>;
  /** Returns the latest known state of the backups, without waiting for the backup location. */
  findBackups(): FoundBackups;
  /** While no member runs: why this host could not run one. Undefined if no problem is known. */
  readonly unfitness?: string | undefined;
  /** Whether a restart would fail, because a secret or TLS file has become unusable. */
  readonly cannotRestart?: boolean;
  /** Closes the agent and starts the installed program in its place. */
  restart(): void;
  /** Ends the process with a fatal error. */
  fail(error: Error): void;
}

/** Calls to the agent at a peer URL. Each has a time limit. */
export interface FleetTransport {
  /** Also reaches hosts without an agent. The facts of an agent are a `HostReport`. */
  readonly facts: FactsTransport;
  /**
   * Fetches the fleet's status. With `asksLeader`, the member at `url` returns the status as its
   * leader sees it.
   */
  status(url: string, asksLeader: boolean): Promise<FleetStatus>;
  command(url: string, command: FleetCommand): Promise<string>;
  choose(url: string, choice: Choice): Promise<void>;
}

/** A URL or a name that --join lists, directly or through SRV records. */
export interface JoinTarget {
  readonly name: string;
  /** The peer URLs that this --join entry resolves to; empty until it has resolved. */
  readonly urls: readonly string[];
  /**
   * The number of distinct hosts behind `urls`, since a host may have several URLs. Undefined if
   * unknown.
   */
  readonly hosts: number | undefined;
}

export interface AgentOptions {
  readonly settings: AgentSettings;
  readonly host: MemberHost;
  readonly transport: FleetTransport;
  /** What --join resolves to at present. */
  readonly listings: () => readonly JoinTarget[];
  readonly disk: Disk;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly entropy: Entropy;
  readonly logger: Logger;
}
