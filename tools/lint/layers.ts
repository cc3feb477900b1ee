/** The layer table: which module may import which, and the listed exceptions to the rules. */

/** The folders of src/, lowest first. A module may import the modules of lower groups. */
export const GROUPS: readonly string[] = [
  "foundation",
  "protocol",
  "health",
  "storage",
  "state",
  "cluster",
  "api",
  "clients",
  "programs",
];

/** A module's exceptions to the default import rules. Lists name modules or whole groups. */
export interface Module {
  /** Modules in the same group that this module may import. */
  readonly uses?: readonly string[];
  /** Modules in lower groups that this module must not import. */
  readonly never?: readonly string[];
  /** If set, the only modules in lower groups that this module may import. */
  readonly only?: readonly string[];
  /** May import `node:` modules. */
  readonly usesNode?: boolean;
  /** May use the process, the console, timers, the clock and randomness. */
  readonly touchesWorld?: boolean;
}

const STATE_MACHINES = ["raft", "http2", "grpc"];
const DATA_MODEL = ["wal", "s3", ...STATE_MACHINES];
const API = ["raft", "storage", "peer", "backup", "fleet", "supervisor"];
const PROCESS = { usesNode: true, touchesWorld: true };

export const MODULES: Readonly<Record<string, Module>> = {
  io: { uses: ["base"] },
  host: { uses: ["base", "io", "native", "thread"], ...PROCESS },
  native: { uses: ["base"], ...PROCESS },
  prometheus: { uses: ["base"] },
  scheduler: { uses: ["base", "io"] },
  schema: { uses: ["base"] },
  thread: { uses: ["base", "io"], ...PROCESS },

  errors: { only: ["base"] },
  wire: { uses: ["errors"], only: ["base"] },
  quorum: { only: ["base"] },
  "peer-api": { uses: ["errors", "wire"], only: ["base", "io"] },
  raft: { uses: ["errors", "quorum", "wire"], only: ["base", "io"] },
  http2: { uses: ["errors"], only: ["base", "io"] },
  grpc: { uses: ["errors", "http2", "wire"] },

  runbook: { only: ["base", "quorum"] },
  assessment: { uses: ["runbook"], only: ["base", "schema", "quorum"] },
  exchange: { uses: ["assessment", "runbook"], only: ["base", "io", "schema"] },
  verdict: { uses: ["assessment", "runbook"], only: ["base", "schema"] },

  s3: { only: ["base", "io", "host", "thread"], ...PROCESS },
  wal: { never: STATE_MACHINES },
  // The backend writes snapshots as bbolt files, on a thread of its own. Like host, it is replaced
  // as a whole in the simulator, so it may time its reads and watch its page faults.
  backend: { uses: ["snapshot"], never: STATE_MACHINES, ...PROCESS },
  snapshot: { never: STATE_MACHINES },

  lineage: { never: DATA_MODEL },
  mvcc: { never: DATA_MODEL },
  watch: { uses: ["mvcc"], never: DATA_MODEL },
  feature: { uses: ["mvcc"], never: DATA_MODEL },
  lease: { uses: ["feature", "mvcc"], never: DATA_MODEL },
  auth: { uses: ["feature"], never: DATA_MODEL },
  v2store: { uses: ["auth", "feature"], never: DATA_MODEL },
  alarm: { uses: ["feature"], never: DATA_MODEL },
  quotas: { uses: ["feature", "mvcc"], never: DATA_MODEL },
  apply: {
    uses: ["alarm", "auth", "feature", "lease", "lineage", "mvcc", "quotas", "v2store"],
    never: [...DATA_MODEL, "snapshot"],
  },
  datadir: {
    uses: ["alarm", "apply", "auth", "lease", "lineage", "mvcc", "quotas", "v2store"],
    never: STATE_MACHINES,
  },

  integrity: { never: ["http2", "grpc"] },
  member: { uses: ["integrity", "recovery"], never: ["http2", "grpc"] },
  peer: { never: ["backend"] },
  // The backup module compresses, encrypts and verifies backups on threads of its own.
  backup: { uses: ["integrity"], never: STATE_MACHINES, usesNode: true },
  recovery: { never: ["io", "storage"] },
  supervisor: { uses: ["member", "peer", "recovery"], never: ["storage"] },
  fleet: { uses: ["member", "peer", "recovery", "supervisor"], never: ["storage"] },

  audit: { never: API },
  rpc: { uses: ["audit"], never: API },
  gateway: { uses: ["rpc"], only: ["base", "errors", "io", "scheduler", "grpc", "wire"] },
  load: { uses: ["rpc"], only: ["base", "errors", "io", "runbook", "grpc"] },
  profiling: { only: ["base", "io"], ...PROCESS },
  tracing: { only: ["base", "errors", "io", "thread", "grpc"], ...PROCESS },
  v2http: { uses: ["audit", "load"], never: API },
  "metrics-and-probes": { uses: ["load"], never: API },

  client: { only: ["base", "io", "host", "protocol"] },
  "auth-methods": { uses: ["client"], only: ["wire"] },
  cli: { uses: ["client"], only: ["base", "host"], ...PROCESS },
  "health-report": { uses: ["client"], only: ["base", "schema", "health"] },
  "key-view": { uses: ["client"], only: ["base"], usesNode: true },
  "subnet-store": { uses: ["client"], only: ["base", "errors"], usesNode: true },
  undo: { uses: ["client", "key-view"], only: ["base", "errors"], usesNode: true },

  server: { uses: ["disaster"], ...PROCESS },
  // `ctl undo --from` reads backups with the code of utl, which it loads only then.
  ctl: {
    uses: ["utl"],
    only: [
      "base",
      "schema",
      "errors",
      "wire",
      "quorum",
      "io",
      "host",
      "health",
      "fleet",
      "clients",
    ],
    ...PROCESS,
  },
  // `utl rehearse` reads etcd's flags with the code of the server, which it loads only then.
  utl: { uses: ["server"], never: ["member", "peer", "api"], ...PROCESS },
  disaster: { never: ["member", "api"], ...PROCESS },
  dev: { uses: ["console"], only: ["base", "wire", "io", "host", "fleet", "clients"], ...PROCESS },
  // The console's browser/ has its own tsconfig.json, and imports only api.ts and humanBytes.
  console: { only: ["base", "schema", "health", "clients"], ...PROCESS },
  guard: { only: ["base", "errors", "io", "host", "prometheus", "clients"], ...PROCESS },
  pki: { only: ["base", "schema", "io", "host", "clients"], ...PROCESS },
  subnet: { only: ["base", "errors", "io", "host", "prometheus", "clients"], usesNode: true },
};

/**
 * The order of the folders inside a module, lowest first. A file may import from its own folder and
 * from lower ones. "." is the module's own folder. `*` stands for every folder there, and those may
 * not import each other. A module's index.ts may import anything.
 */
export const FOLDERS: Readonly<Record<string, readonly string[]>> = {
  host: ["system", "files", "process", "logging", "credentials", "pki", "net", "tls", "http", "."],
  member: [
    "core/common",
    "core/store",
    "core/log",
    "core/replication",
    "core/cluster",
    "core/repair",
    "core/snapshot",
    "core/reads",
    "core",
    "features/*",
    "features",
    ".",
    "startup",
  ],
  server: [
    "config/flags",
    "config",
    "process",
    "metrics",
    "listeners",
    "parts",
    "health",
    "features",
    "recovery",
    "conversion",
    "startup",
    "agent",
    "upgrade",
    ".",
  ],
};

/** Only these groups and modules import host. The others are given the interfaces of io. */
export const HOST_USERS: readonly string[] = ["s3", "clients", "programs"];

/** npm packages that more than one module may import. */
export const SHARED_PACKAGES: Readonly<Record<string, readonly string[]>> = {
  yaml: ["console", "key-view", "server"],
};

/** Entry points in `src/`, which do not count as dead code although no file imports them. */
export const ENTRY_POINTS: readonly string[] = [
  "src/index.ts",
  "src/clients/client/index.ts",
  "src/main.ts",
  "src/programs/guard/process/exec.ts",
  "src/programs/guard/process/watchdog.ts",
  "src/programs/server/upgrade/main.ts",
];

/** Files that may have up to 1 500 lines: one state machine each, its control flow in one place. */
export const LARGE_FILES: readonly string[] = [
  "src/protocol/raft/raft.ts",
  "src/protocol/http2/connection.ts",
];
export const FILE_LINES_MAX = 800;
export const LARGE_FILE_LINES_MAX = 1500;
export const LINE_COLUMNS_MAX = 100;

/** Source files that have no test of their own, each with the tests that cover it instead. */
export const UNTESTED: Readonly<Record<string, string>> = {
  "src/main.ts": "the process tests under test/ start it",
  "src/programs/server/agent/start-agent.ts": "the suites under test/process/fleet/ start it",
  "src/cluster/recovery/start/clones.ts": "the tests in src/programs/server/startup/ run it",
  "src/cluster/recovery/start/rejoin-choice.ts": "test/simulated/explore/timelines/ runs it",
  "src/cluster/supervisor/directory.ts": "src/programs/server/recovery/plain-host.test.ts runs it",
  "src/cluster/supervisor/facts-api.ts": "src/programs/server/recovery/plain-host.test.ts runs it",
  "src/cluster/supervisor/plain-host.ts": "test/simulated/fleet/sim-mistakes.ts runs it",
  "src/cluster/supervisor/restarts.ts": "test/simulated/fleet/sim-mistakes.ts runs it",
  "src/programs/server/recovery/disaster-work.ts": "test/process/recovery/ runs it",
  "src/programs/server/recovery/member-host.ts": "test/process/recovery/ runs it",
  "src/programs/server/recovery/serve-disaster.ts": "test/process/recovery/ runs it",
  "src/programs/server/agent/process-host.ts": "the suites under test/process/fleet/ start it",
  "src/programs/server/agent/fleet-service.ts":
    "test/simulated/service/method-policy.test.ts calls it",
  "src/programs/server/health/first-revocations.ts":
    "test/process/e2e/cluster-report.test.ts runs it",
  "src/programs/server/health/host-reporter.ts":
    "test/process/e2e/cluster-report.test.ts reads its reports",
  "src/programs/server/health/member-health.ts":
    "test/process/e2e/cluster-report.test.ts reads its reports",
  "src/programs/server/health/standby-health.ts":
    "test/process/fleet/standby-health.test.ts runs it",
  "src/programs/server/health/token-key.ts":
    "test/process/e2e/findings-member.test.ts removes the key",
  "src/programs/server/process/writable-paths.ts":
    "src/programs/server/conversion/import-checks.test.ts runs it",
  "src/health/exchange/revocation-lists.ts":
    "src/programs/server/health/revocations.test.ts compares them",
  "src/programs/server/upgrade/look.ts": "test/external/packaging/upgrade.test.ts runs it",
  "src/programs/server/upgrade/main.ts": "test/external/packaging/upgrade.test.ts runs it",
  "src/programs/server/run.ts": "the process tests under test/ start it",
  "src/programs/server/serve.ts": "the process tests under test/ start it",
  "src/programs/server/startup/running-member.ts":
    "test/process/e2e/disk-rollback.test.ts has it start a member again",
  "src/foundation/host/logging/print.ts":
    "src/programs/server/program.test.ts reads what it writes",
  "src/foundation/io/http-body.ts": "the tests in src/cluster/peer/ read every body with it",
  "src/foundation/io/http.ts": "the HTTP tests of host and grpc read the responses that it builds",
  "src/cluster/backup/format/codec-worker.ts":
    "src/cluster/backup/format/codec-client.test.ts runs it",
  "src/programs/server/config/backup-access.ts": "test/process/e2e/backup-bucket.test.ts uses it",
  "src/clients/cli/backup-flags.ts": "test/process/e2e/backup-bucket.test.ts gives the flags",
  "src/cluster/backup/restore/inventory.ts": "src/programs/utl/backup-commands.test.ts runs it",
  "src/cluster/backup/format/snapshot-reader-worker.ts":
    "src/cluster/backup/format/snapshot-reader-client.test.ts runs it",
  "src/api/load/metered-methods.ts": "test/process/e2e/top.test.ts counts calls of every kind",
  "src/programs/server/features/client-api.ts": "every suite under test/process/e2e/ uses it",
  "src/programs/server/listeners/forwarded-certificates.ts":
    "test/process/e2e/certificate-checks.test.ts forwards calls with certificates",
  "src/programs/server/features/all.ts": "every suite under test/process/e2e/ starts them",
  "src/programs/server/features/diagnostics.ts":
    "test/process/e2e/pprof.test.ts and tracing.test.ts give its flags",
  "src/programs/server/features/v2.ts": "test/process/e2e/v2.test.ts gives its flag",
  "src/programs/server/features/backups.ts":
    "test/process/e2e/backup-bucket.test.ts gives its flags",
  "src/foundation/host/files/hash-thread.ts": "src/foundation/host/files/hash-file.test.ts runs it",
  "src/storage/s3/store-thread.ts": "src/storage/s3/thread-store.test.ts runs it",
  "src/api/tracing/exporter-thread.ts":
    "test/process/e2e/tracing.test.ts runs it against a collector",
  "src/api/tracing/tracing.ts": "test/process/e2e/tracing.test.ts runs it against a collector",
  "src/programs/server/startup/start-member.ts": "every suite under test/process/e2e/ starts it",
  "src/programs/server/recovery/early-callers.ts":
    "test/process/e2e/incarnations.test.ts wipes a first member",
  "src/programs/server/startup/member-options.ts":
    "every suite under test/process/e2e/ opens a member with them",
  "src/programs/server/process/stop-signals.ts": "src/programs/server/program.test.ts sends them",
  "src/programs/guard/process/exec.ts": "test/process/guard/transparency.test.ts runs it",
  "src/programs/guard/process/watchdog.ts": "test/process/guard/run.test.ts runs it",
  "src/programs/utl/stored-state.ts": "the tests in src/programs/ctl/undo/ run it",
  "src/programs/server/config/migration.ts":
    "test/external/compat/rehearse-guards.test.ts gives it flags",
  "src/programs/server/config/read-settings.ts": "the process tests under test/ start it",
  "src/programs/ctl/arguments-encoding.ts":
    "test/process/e2e/programs.test.ts gives it such an argument",
  "src/programs/dev/fleet-status.ts": "test/process/e2e/dev.test.ts runs it",
  "src/programs/dev/member-status.ts": "test/process/e2e/dev.test.ts runs it",
  "src/programs/dev/dev-console.ts": "test/process/e2e/dev.test.ts runs it",
  "src/programs/dev/dev-cluster.ts": "test/process/e2e/dev.test.ts runs it",
  "src/programs/server/embed.ts": "test/process/package.test.ts embeds a member",
  "src/programs/server/config/help.ts": "test/process/e2e/lifecycle.test.ts asks for it",
  "src/state/alarm/feature.ts": "src/state/apply/machine.test.ts applies its entries",
  "src/state/auth/feature.ts": "src/state/datadir/stored-features.test.ts applies its entries",
  "src/state/lease/feature.ts": "src/state/apply/machine.test.ts applies its entries",
  "src/state/v2store/feature.ts": "src/state/datadir/stored-features.test.ts applies its entries",
  "src/index.ts": "test/process/package.test.ts imports it from the installed package",
};

/** Modules that are tested through their entry point, each with the folder of those tests. */
export const SUITES: Readonly<Record<string, string>> = {
  // The host module's tests are in its own folders, but import it through its entry point.
  host: "src/foundation/host/*/",
  // The tests in one folder of the backup module also cover its other folders.
  backup: "src/cluster/backup/*/",
  assessment: "src/programs/ctl/health/",
  verdict: "src/programs/ctl/health/",
  "auth-methods": "test/process/console/",
  "health-report": "src/programs/ctl/health/",
  "key-view": "src/programs/ctl/keys/",
  pki: "src/programs/pki/",
  undo: "src/programs/ctl/undo/",
  quotas: "src/state/apply/",
  peer: "src/cluster/peer/",
  backend: "test/process/contract/",
  prometheus: "test/simulated/service/",
  member: "test/simulated/service/",
  rpc: "test/simulated/service/",
  "metrics-and-probes": "test/simulated/service/",
  v2http: "test/simulated/service/",
  console: "test/process/console/",
  guard: "test/process/guard/",
  subnet: "test/simulated/subnet/",
  "subnet-store": "test/simulated/subnet/",
  fleet: "test/simulated/fleet/",
};
