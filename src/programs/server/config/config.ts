import type { BackupSettings } from "#backup";
import type { LogOptions, TlsOptions } from "#host";
import type { CompactionRequest, MemoryBudgets, Retention } from "#member";
import type { BootstrapMember } from "#recovery";
import type { AuditSettings } from "./audit-config.ts";
import type { TracingSettings } from "#tracing";
import type { Flags } from "./flag-table.ts";

/** The TLS settings of the client listeners, or of the peer listeners and connections. */
export interface TlsSide {
  /** The certificate files. If there are none, https URLs need `isAuto` or `usesSecret`. */
  readonly files: TlsOptions | undefined;
  /**
   * The TLS options for outgoing peer connections, whose certificate may differ from the listeners'
   * certificate.
   */
  readonly dialling: TlsOptions | undefined;
  /** Whether to generate a certificate under `<data-dir>/fixtures` if `files` is undefined. */
  readonly isAuto: boolean;
  /** How a port with a generated certificate verifies its callers. Undefined if it does not. */
  readonly autoChecks?: Omit<TlsOptions, "certFile" | "keyFile"> | undefined;
  /**
   * Whether the certificates come from --cluster-secret-file. Certificate flags take precedence.
   */
  readonly usesSecret: boolean;
  /**
   * Whether callers are verified with the cluster secret, although the certificate that this port
   * presents does not come from the secret.
   */
  readonly verifiesBySecret: boolean;
  /**
   * With --tls-transition, the kind of connection that is still accepted in addition to connections
   * that use the cluster secret.
   */
  readonly movesFrom: "plain" | "certificates" | undefined;
  /** The name that a dialed member's certificate must have, instead of the host in its URL. */
  readonly serverName?: string | undefined;
  /** Cipher suites and TLS versions. They apply with a generated certificate too. */
  readonly protocol: Pick<TlsOptions, "cipherSuites" | "minVersion" | "maxVersion">;
}

/**
 * A member's validated configuration. `flags` has every flag's value. The other fields hold the
 * member's name, paths and URLs, or combine several flags; prefer them to the raw flags.
 */
export interface ServerConfig {
  readonly flags: Flags;

  readonly name: string;
  readonly dataDirectory: string;
  readonly walDirectory: string | undefined;

  readonly listenClientUrls: readonly string[];
  /**
   * Separate URLs for HTTP. If there are any, the client URLs serve only gRPC and health reports.
   */
  readonly listenClientHttpUrls: readonly string[];
  readonly listenMetricsUrls: readonly string[];
  /** The client URLs to advertise. Defaults to the listen URLs, with the ports actually bound. */
  readonly advertiseClientUrls: readonly string[] | undefined;
  readonly listenPeerUrls: readonly string[];
  readonly advertisePeerUrls: readonly string[];

  /** The --initial-cluster members. Only used by a member that has no WAL yet. */
  readonly initialCluster: readonly BootstrapMember[];
  readonly initialClusterState: "new" | "existing";
  readonly clusterToken: string;

  readonly clientTls: TlsSide;
  readonly peerTls: TlsSide;
  readonly keepalive: {
    readonly minTimeMs: number;
    readonly timeMs: number;
    readonly timeoutMs: number;
    readonly permitWithoutStream: boolean;
  };
  readonly retention: Retention;
  readonly compactionRequest: CompactionRequest | undefined;
  /** Undefined if scheduled backups are disabled. */
  readonly backup: BackupSettings | undefined;
  /** The memory budgets, or undefined if there is no memory limit. */
  readonly memory: MemoryBudgets | undefined;
  readonly log: LogOptions;
  /** Undefined if the audit log is off. */
  readonly audit: AuditSettings | undefined;
  /** Undefined while tracing is off. */
  readonly tracing: TracingSettings | undefined;
  /** The etcd minor version to behave as: 4 to 7. */
  readonly minorVersion: number;
  /**
   * The etcd minor version stored in the data directory, if any. It is filled in after the
   * directory has been locked.
   */
  readonly keptMinorVersion?: number;
}
