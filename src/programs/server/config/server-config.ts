/**
 * Builds the server's configuration from its flags, and checks the rules that involve more than one
 * flag. Where etcd makes the same check, the error message is copied from etcd.
 */
import { ELECTION_MS_MAX, SPACE_RETENTION_MS } from "#base";
import { type BackupSettings, windowMaxMs } from "#backup";
import type { Retention } from "#member";
import { isS3Url } from "#s3/location";
import { readBackupRetention } from "./backup-retention.ts";
import { needsInitialCluster } from "./bootstrap-checks.ts";
import type { Settings } from "./command-line.ts";
import { ConfigError } from "./config-error.ts";
import type { ServerConfig } from "./config.ts";
import { FEATURE_GATES, type Flags } from "./flag-table.ts";
import { readBool, readDurationMs, readInteger, readList } from "./flag-value.ts";
import { CLUSTERING_FLAGS } from "./flags/clustering.ts";
import { readInitialCluster } from "./initial-cluster.ts";
import { auditOf } from "./audit-config.ts";
import { logOf } from "./log-config.ts";
import { memoryOf } from "./memory-config.ts";
import { type ParsedFlags, parseFlags } from "./parse-flags.ts";
import { checkTls, tlsOf, withSecretDefaults } from "./tls-config.ts";
import { tracingOf } from "./tracing-config.ts";
import { advertiseUrlsOf, listenUrlsOf } from "./url-flags.ts";
import { minorVersionOf } from "./versions.ts";

export interface Resolved {
  readonly config: ServerConfig;
  /** Warnings about the configuration, to be logged once the log is open. */
  readonly warnings: readonly string[];
}

/** The zone's name is limited in length, because it is sent in a header of each peer request. */
const ZONE_LENGTH_MAX = 255;
const REQUEST_BYTES_WARNED = 10 * 1024 * 1024;
/** What grpc-go uses when etcd passes it no keepalive settings. */
const GRPC_GO_KEEPALIVE = { minTimeMs: 300_000, timeMs: 7_200_000, timeoutMs: 20_000 };
const KEEPALIVE_TIME_MS_MIN = 1_000;

/**
 * Validates the settings and builds the configuration. Throws ConfigError. The bootstrap flags are
 * checked later, in bootstrap-checks.ts, and only if the data directory has no member yet.
 */
export function resolveConfig(given: Settings): Resolved {
  const warnings: string[] = [];
  const parsed = withSecretDefaults(parseFlags(given, warnings));
  const { flags } = parsed;
  const memory = memoryOf(flags, warnings);
  const config: ServerConfig = {
    flags,
    name: flags.name,
    dataDirectory: dataDirectoryOf(parsed),
    walDirectory: flags["wal-dir"] || undefined,
    ...urlsOf(parsed),
    ...bootstrapOf(parsed, warnings),
    ...tlsOf(flags),
    keepalive: keepaliveOf(flags),
    ...compactionOf(parsed, warnings),
    backup: backupOf(parsed, warnings),
    memory,
    log: logOf(flags, warnings),
    audit: auditOf(parsed, warnings),
    tracing: tracingOf(flags, warnings),
    minorVersion: minorVersionOf(flags.compat),
  };
  checkLimits(flags, warnings);
  checkGates(flags["feature-gates"], warnings);
  checkTls(config, warnings);
  if (flags["unsafe-no-fsync"]) {
    warnings.push("--unsafe-no-fsync is set: a power failure will lose acknowledged writes");
  }
  return { config, warnings };
}

function urlsOf({ flags, isSet }: ParsedFlags) {
  const listenClientUrls = listenUrlsOf(flags, "listen-client-urls");
  const isAdvertised = isSet("advertise-client-urls") && flags["advertise-client-urls"].length > 0;
  if (isSet("listen-client-urls") && listenClientUrls.length > 0 && !isAdvertised) {
    throw new ConfigError(
      "--advertise-client-urls is required when --listen-client-urls is set explicitly",
    );
  }
  return {
    listenClientUrls,
    listenClientHttpUrls: listenUrlsOf(flags, "listen-client-http-urls"),
    listenMetricsUrls: listenUrlsOf(flags, "listen-metrics-urls"),
    advertiseClientUrls: advertiseUrlsOf(flags, "advertise-client-urls"),
    listenPeerUrls: listenUrlsOf(flags, "listen-peer-urls"),
    advertisePeerUrls: advertiseUrlsOf(flags, "initial-advertise-peer-urls"),
  };
}

function dataDirectoryOf({ flags, isSet }: ParsedFlags): string {
  return (isSet("data-dir") && flags["data-dir"]) || `${flags.name}.etcd`;
}

/**
 * Parses --initial-cluster. As in etcd, a malformed value is fatal only if the member has no data
 * yet.
 */
function listedMembers(parsed: ParsedFlags, warnings: string[]): ServerConfig["initialCluster"] {
  try {
    return readInitialCluster(parsed.flags["initial-cluster"]);
  } catch (error) {
    const place = {
      dataDirectory: dataDirectoryOf(parsed),
      walDirectory: parsed.flags["wal-dir"] || undefined,
    };
    if (!(error instanceof ConfigError) || needsInitialCluster(place)) throw error;
    warnings.push(`${error.message}; it is ignored, because the member has data`);
    // Return a placeholder for each entry: the check for a copied data directory still needs the
    // number of members.
    return parsed.flags["initial-cluster"].split(",").map((name) => ({ name, peerUrls: [] }));
  }
}

function bootstrapOf(
  parsed: ParsedFlags,
  warnings: string[],
): Pick<ServerConfig, "initialCluster" | "initialClusterState" | "clusterToken"> {
  const { flags, isSet } = parsed;
  const state = flags["initial-cluster-state"] || "new";
  if (state !== "new" && state !== "existing") {
    throw new ConfigError(
      `--initial-cluster-state: unexpected clusterState "${state}" (new, existing)`,
    );
  }
  const text = flags["initial-cluster"];
  const isDefault = text === CLUSTERING_FLAGS["initial-cluster"].default;
  const sources = [!isDefault && text, flags["discovery-srv"], flags["discovery-endpoints"][0]];
  if (sources.filter(Boolean).length > 1) {
    throw new ConfigError(
      'multiple discovery or bootstrap flags are set. Choose one of "initial-cluster", ' +
        '"discovery-endpoints" or "discovery-srv"',
    );
  }
  // Without --initial-cluster, a new member forms a cluster by itself. An explicitly empty value
  // does not get this default, and is rejected later: it usually comes from an unset shell
  // variable, and each member would form its own cluster.
  const isAlone = !isSet("initial-cluster") || (isDefault && flags.name !== "default");
  return {
    initialCluster: isAlone
      ? [{ name: flags.name, peerUrls: flags["initial-advertise-peer-urls"] }]
      : listedMembers(parsed, warnings),
    initialClusterState: state,
    clusterToken:
      (flags["discovery-endpoints"][0] && flags["discovery-token"]) ||
      flags["initial-cluster-token"],
  };
}

function checkLimits(flags: Flags, warnings: string[]): void {
  const { "heartbeat-interval": heartbeatMs, "election-timeout": electionMs } = flags;
  if (5 * heartbeatMs > electionMs) {
    throw new ConfigError(
      `--election-timeout[${electionMs}ms] should be at least as 5 times as ` +
        `--heartbeat-interval[${heartbeatMs}ms]`,
    );
  }
  if (electionMs > ELECTION_MS_MAX) {
    throw new ConfigError(
      `--election-timeout[${electionMs}ms] is too long, and should be set less than ` +
        `${ELECTION_MS_MAX}ms`,
    );
  }
  if (flags.zone.length > ZONE_LENGTH_MAX) {
    throw new ConfigError(`--zone must be at most ${ZONE_LENGTH_MAX} characters long`);
  }
  if (flags["max-concurrent-streams"] > 0xffff_ffff) {
    throw new ConfigError("--max-concurrent-streams must be below 2^32");
  }
  const requestBytesMax = flags["max-request-bytes"];
  if (requestBytesMax > REQUEST_BYTES_WARNED) {
    warnings.push(
      `--max-request-bytes ${requestBytesMax} exceeds the recommended maximum of 10 MiB`,
    );
  }
}

function keepaliveOf(flags: Flags): ServerConfig["keepalive"] {
  const minTimeMs = flags["grpc-keepalive-min-time"];
  const timeMs = flags["grpc-keepalive-interval"];
  const timeoutMs = flags["grpc-keepalive-timeout"];
  return {
    ...GRPC_GO_KEEPALIVE,
    // Allow pings without an open stream. etcd disconnects a client that sends them.
    permitWithoutStream: true,
    ...(minTimeMs > 0 && { minTimeMs }),
    ...(timeMs > 0 &&
      timeoutMs > 0 && { timeMs: Math.max(timeMs, KEEPALIVE_TIME_MS_MIN), timeoutMs }),
  };
}

function compactionOf(
  parsed: ParsedFlags,
  warnings: string[],
): Pick<ServerConfig, "retention" | "compactionRequest"> {
  const retention = retentionOf(parsed, warnings);
  const [namesMode = false, namesRetention] = (
    ["auto-compaction-mode", "auto-compaction-retention"] as const
  ).map((name) => parsed.isSet(name) && parsed.flags[name] !== "");
  const isGiven = namesMode || namesRetention;
  return { retention, compactionRequest: isGiven ? { retention, namesMode } : undefined };
}

function retentionOf({ flags, isSet }: ParsedFlags, warnings: string[]): Retention {
  const mode = flags["auto-compaction-mode"] || "periodic";
  const text = flags["auto-compaction-retention"] || "0";
  if (mode !== "periodic" && mode !== "revision" && mode !== "space") {
    throw new ConfigError(
      `unknown auto-compaction-mode "${mode}"; use space, periodic or revision`,
    );
  }
  const count = /^\+?\d+$/.test(text) ? readInteger(String(BigInt(text))) : undefined;
  const periodMs = count === undefined ? readDurationMs(text) : count * 3_600_000;
  if (periodMs === undefined || periodMs < 0) {
    throw new ConfigError(
      `--auto-compaction-retention "${text}" is neither a number nor a duration such as 1h`,
    );
  }
  if (mode === "space") {
    if (periodMs > 0 || !isSet("auto-compaction-retention")) {
      return { mode, periodMs: periodMs || SPACE_RETENTION_MS };
    }
    throw new ConfigError(
      "--auto-compaction-mode=space needs a retention above 0; omit --auto-compaction-retention " +
        "to keep at least 5m, or set the mode to periodic to turn automatic compaction off",
    );
  }
  if (periodMs === 0) return { mode: "off" };
  if (mode === "periodic") return { mode, periodMs };
  if (count !== undefined) return { mode, revisions: count };
  // etcd takes the duration's nanoseconds as the number of revisions.
  const revisions = Math.ceil(periodMs * 1e6);
  warnings.push(
    `--auto-compaction-retention=${text} in revision mode retains ${revisions} revisions; ` +
      "use --auto-compaction-mode=periodic for a duration",
  );
  return { mode, revisions };
}

function backupOf({ flags, isSet }: ParsedFlags, warnings: string[]): BackupSettings | undefined {
  if (isSet("backup-encrypt-to") && flags["backup-encrypt-to"].length === 0) {
    warnings.push("--backup-encrypt-to is empty, so backups are not encrypted");
  }
  if (flags["backup-location"] !== "") {
    const isBucket = isS3Url(flags["backup-location"]);
    const retention = readBackupRetention(flags["backup-retention"], isBucket);
    const maxMs = windowMaxMs(flags["backup-period"], flags["backup-log-period"]);
    const { retentionMs } = retention;
    if (isSet("backup-retention") && Number.isFinite(retentionMs) && retentionMs > maxMs) {
      warnings.push(
        `--backup-retention can keep every revision for only ${(maxMs / 3_600_000).toFixed(1)} ` +
          "hours at these periods; use longer periods, or tiers such as 24h,daily=30d",
      );
    }
    return {
      location: flags["backup-location"],
      periodMs: flags["backup-period"],
      ...(!isSet("backup-period") && { isPeriodBySize: true }),
      ...retention,
      ...(isBucket && { hasOneUploader: true }),
      logPeriodMs: flags["backup-log-period"],
    };
  }
  for (const name of [
    "backup-period",
    "backup-retention",
    "backup-log-period",
    "backup-compression",
    "backup-encrypt-to",
  ] as const) {
    if (isSet(name)) warnings.push(`--${name} has no effect without --backup-location`);
  }
  return undefined;
}

/**
 * Validates --feature-gates. No gate changes Holdfast's behavior, so an unknown gate, perhaps from
 * a later etcd, is not an error.
 */
function checkGates(text: string, warnings: string[]): void {
  for (const part of readList(text)) {
    const [name = "", value] = part.split("=").map((word) => word.trim());
    if (value === undefined) {
      throw new ConfigError(`--feature-gates: missing bool value for ${name}`);
    }
    if (!Object.hasOwn(FEATURE_GATES, name)) {
      warnings.push(`--feature-gates: unrecognized feature gate: ${name}; it is ignored`);
    }
    if (readBool(value) === undefined) {
      throw new ConfigError(
        `--feature-gates: invalid value of ${name}=${value}, use true or false`,
      );
    }
  }
}
