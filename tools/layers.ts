/** The layer table: which module may see which, and the listed exceptions to the rules. */

export interface Module {
  readonly layer: number;
  /** Modules of the same layer that it may import. */
  readonly friends?: readonly string[];
  /** Modules below that it must not import all the same. */
  readonly never?: readonly string[];
  /** If given, the only modules it may import. */
  readonly only?: readonly string[];
  /** May import `node:` modules. */
  readonly usesNode?: boolean;
  /** May use the process, the console, timers, the clock and randomness. */
  readonly touchesWorld?: boolean;
}

const DURABLE_AND_BELOW = ["raft", "wal", "backend", "snapshot"];

/** Layers of ARCHITECTURE.md. A module imports what stands below it, and its listed friends. */
export const MODULES: Readonly<Record<string, Module>> = {
  base: { layer: 0 },
  diagnosis: { layer: 0, only: [] },
  errors: { layer: 0, friends: ["base"] },
  wire: { layer: 0, friends: ["base", "errors"] },
  io: { layer: 1 },
  host: {
    layer: 1,
    friends: ["io"],
    only: ["base", "errors", "io"],
    usesNode: true,
    touchesWorld: true,
  },
  testing: {
    layer: 1,
    friends: ["io"],
    only: ["base", "errors", "wire", "io"],
    usesNode: true,
  },
  raft: { layer: 2, only: ["base", "errors", "wire", "io"] },
  http2: { layer: 2, only: ["base", "errors", "io"] },
  grpc: { layer: 2, friends: ["http2"] },
  wal: { layer: 3, never: ["raft", "http2", "grpc"] },
  // A store gives an image of itself as a bbolt file, made by a thread of its own.
  backend: { layer: 3, friends: ["snapshot"], never: ["raft", "http2", "grpc"], usesNode: true },
  snapshot: { layer: 3, never: ["raft", "http2", "grpc"] },
  mvcc: { layer: 4, never: ["wal", "raft", "http2", "grpc"] },
  watch: { layer: 4, friends: ["mvcc"], never: ["wal", "raft", "http2", "grpc"] },
  lease: { layer: 4, friends: ["mvcc"], never: ["wal", "raft", "http2", "grpc"] },
  auth: { layer: 4, never: ["wal", "raft", "http2", "grpc"] },
  v2store: { layer: 4, friends: ["auth"], never: ["wal", "raft", "http2", "grpc"] },
  alarm: { layer: 4, never: ["wal", "raft", "http2", "grpc"] },
  apply: { layer: 5, never: ["wal", "raft", "http2", "grpc", "snapshot"] },
  datadir: { layer: 5, friends: ["apply"], never: ["raft", "http2", "grpc"] },
  member: { layer: 6, friends: ["integrity"], never: ["http2", "grpc"] },
  integrity: { layer: 6, never: ["http2", "grpc"] },
  rpc: { layer: 7, never: DURABLE_AND_BELOW },
  gateway: { layer: 7, only: ["base", "errors", "io", "grpc"] },
  v2http: { layer: 7, never: DURABLE_AND_BELOW },
  monitoring: { layer: 7, never: DURABLE_AND_BELOW },
  peer: { layer: 7, never: ["backend"] },
  client: { layer: 7, only: ["base", "errors", "wire", "io", "raft", "http2", "grpc", "host"] },
  health: { layer: 7, friends: ["client"], only: ["base", "diagnosis", "client"] },
  cli: {
    layer: 7,
    friends: ["client"],
    only: ["base", "client", "host"],
    usesNode: true,
    touchesWorld: true,
  },
  // A finished backup is read back by a thread of its own.
  backup: { layer: 7, never: ["raft", "http2", "grpc", "peer", "rpc"], usesNode: true },
  agent: { layer: 7, friends: ["monitoring", "peer"], never: ["wal", "backend", "snapshot"] },
  server: {
    layer: 8,
    friends: ["console", "ctl", "dev", "disaster", "guard", "subnet", "utl"],
    usesNode: true,
    touchesWorld: true,
  },
  dev: {
    layer: 8,
    friends: ["console"],
    only: ["agent", "base", "wire", "cli", "client", "console"],
    usesNode: true,
    touchesWorld: true,
  },
  // Its browser/ folder has a tsconfig.json of its own, and imports only api.ts from the rest.
  console: {
    layer: 8,
    friends: ["ctl", "guard", "subnet"],
    only: ["cli", "client", "ctl", "guard", "health", "subnet"],
    usesNode: true,
    touchesWorld: true,
  },
  ctl: {
    layer: 8,
    only: ["agent", "health", "base", "errors", "wire", "cli", "client", "host"],
    usesNode: true,
    touchesWorld: true,
  },
  disaster: { layer: 8, never: ["member", "rpc", "peer"], usesNode: true, touchesWorld: true },
  utl: { layer: 8, never: ["member", "rpc", "peer"], usesNode: true, touchesWorld: true },
  guard: {
    layer: 8,
    only: ["base", "errors", "io", "cli", "client", "host", "monitoring"],
    usesNode: true,
    touchesWorld: true,
  },
  subnet: {
    layer: 8,
    only: ["base", "errors", "io", "cli", "client", "host", "monitoring"],
    usesNode: true,
  },
};

/** Above host, only these may import it: everyone else gets its I/O interfaces handed in. */
export const HOST_USERS: readonly string[] = [
  "server",
  "client",
  "cli",
  "ctl",
  "utl",
  "disaster",
  "guard",
  "subnet",
];

/** npm packages that more than one module may import. */
export const SHARED_PACKAGES: Readonly<Record<string, readonly string[]>> = {
  yaml: ["console", "server"],
};

/**
 * Entry points beside a module's index.ts, for programs that need a small part of a large module.
 */
export const EXTRA_ENTRY_POINTS: readonly string[] = [
  "src/host/outbound.ts",
  "src/host/supervision.ts",
  "src/client/guard/index.ts",
  "src/cli/connection/open-client.ts",
  "src/monitoring/exposition.ts",
  "src/ctl/inspect.ts",
];

/** Files of `src/` that nobody needs to import, since something outside starts there. */
export const ENTRY_POINTS: readonly string[] = [
  "src/index.ts",
  "src/client/index.ts",
  "src/server/main.ts",
  "src/guard/process/exec.ts",
  "src/guard/process/watchdog.ts",
];

/** Files that may have up to 1 500 lines: one state machine each, its control flow in one place. */
export const LARGE_FILES: readonly string[] = ["src/raft/raft.ts", "src/http2/connection.ts"];
export const FILE_LINES_MAX = 800;
export const LARGE_FILE_LINES_MAX = 1500;
export const LINE_COLUMNS_MAX = 100;

/** Source files that have no test of their own, each with what proves them instead. */
export const UNTESTED: Readonly<Record<string, string>> = {
  "src/server/main.ts": "the process tests under test/ start it",
  "src/server/agent/start-agent.ts": "the suites under test/fleet/ start it",
  "src/server/agent/process-host.ts": "the suites under test/fleet/ start it",
  "src/server/serve.ts": "the process tests under test/ start it",
  "src/server/startup/running-member.ts":
    "test/e2e/time-travel.test.ts has it start a member again",
  "src/server/process/print.ts": "src/server/program.test.ts reads what it writes",
  "src/backup/reader-thread.ts": "src/backup/thread-reader.test.ts runs it",
  "src/server/startup/client-api.ts": "every suite under test/e2e/ uses it",
  "src/server/startup/start-member.ts": "every suite under test/e2e/ starts it",
  "src/server/startup/early-callers.ts": "test/e2e/incarnations.test.ts wipes a first member",
  "src/server/startup/member-options.ts": "every suite under test/e2e/ opens a member with them",
  "src/server/process/stop-signals.ts": "src/server/program.test.ts sends them",
  "src/guard/process/exec.ts": "test/guard/transparency.test.ts runs it",
  "src/guard/process/watchdog.ts": "test/guard/run.test.ts runs it",
  "src/dev/fleet-status.ts": "test/e2e/dev.test.ts runs it",
  "src/dev/dev-console.ts": "test/e2e/dev.test.ts runs it",
  "src/dev/dev-cluster.ts": "test/e2e/dev.test.ts runs it",
  "src/server/embed.ts": "test/package.test.ts embeds a member",
  "src/server/config/help.ts": "test/e2e/lifecycle.test.ts asks for it",
  "src/index.ts": "test/package.test.ts imports it from the installed package",
};

/**
 * Modules that are proven from outside their folder, each with the suite that goes through its
 * entry point.
 */
export const SUITES: Readonly<Record<string, string>> = {
  // Its tests stand beside the code, and use it as others do.
  host: "src/host/",
  health: "src/ctl/health/",
  peer: "src/peer/",
  backend: "test/contract/",
  member: "test/service/",
  rpc: "test/service/",
  monitoring: "test/service/",
  v2http: "test/service/",
  console: "test/console/",
  guard: "test/guard/",
  subnet: "test/subnet/",
  agent: "test/fleet/",
};
