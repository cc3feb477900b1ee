/**
 * The entry point: runs a subcommand, or the server if there is none. Each is imported on demand,
 * so that the command line tools do not pay for loading the server.
 */
import { enableCompileCache } from "node:module";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Verb } from "#cli";
import { printAll, STDERR, STDOUT } from "#host/print";

const root = dirname(fileURLToPath(import.meta.resolve("holdfast/package.json")));
// Cache V8's compiled code for the next start. If the directory is read-only, every start compiles
// again (docs/design/runtime.md).
enableCompileCache(join(root, ".cache", "code"));

type Program = (parts: readonly string[]) => Promise<number>;

const server = () => import("#server/run");
const stdio = async () => (await import("#cli")).processIo();

const PROGRAMS: Readonly<Record<Verb, Program>> = {
  agent: (parts) =>
    server()
      .then(({ runServer }) => runServer(parts, true))
      .then(() => 0),
  console: async (parts) => (await import("#console")).runConsole(parts, await stdio()),
  ctl: async (parts) => (await import("#ctl")).runCtl(parts, await stdio()),
  dev: async (parts) => (await import("#dev")).runDev(parts),
  disaster: async (parts) => {
    const { runDisaster } = await import("#disaster");
    return runDisaster(parts, {
      stdout: (text) => printAll(STDOUT, text),
      stderr: (text) => printAll(STDERR, text),
      isTerminal: process.stderr.isTTY,
      env: process.env,
    });
  },
  guard: async (parts) => (await import("#guard")).runGuard(parts, await stdio()),
  health: (parts) => PROGRAMS.ctl(["health", ...parts]),
  pki: async (parts) => (await import("#pki")).runPki(parts, await stdio()),
  subnet: async (parts) => {
    const { runSubnet } = await import("#subnet");
    const { HOLDFAST_VERSION: version } = await import("#server/version");
    const { notifySystemd } = await import("#server/systemd");
    const notifyReady = (): void => void notifySystemd(process.env, "READY=1");
    return runSubnet(parts, { ...(await stdio()), version, notifyReady });
  },
  utl: async (parts) => {
    const { runUtl } = await import("#utl");
    return runUtl(parts, {
      stdout: (text) => printAll(STDOUT, text),
      stderr: (text) => printAll(STDERR, text),
      env: process.env,
    });
  },
};

const program = new Map<string | undefined, Program>(Object.entries(PROGRAMS)).get(process.argv[2]);
if (program === undefined) await (await server()).runServer(process.argv.slice(2), false);
else process.exitCode = await program(process.argv.slice(3));
