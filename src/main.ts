/**
 * The entry point: runs a subcommand, or the server if there is none. Each is imported on demand,
 * so that the command line tools do not pay for loading the server.
 */
import { enableCompileCache } from "node:module";
import { join } from "node:path";
import type { Verb } from "./config/command-line.ts";
import { printAll, STDERR, STDOUT } from "./process/print.ts";

// Cache V8's compiled code for the next start. If the directory is read-only, every start compiles
// again (docs/design/runtime.md).
enableCompileCache(join(import.meta.dirname, "..", "..", ".cache", "code"));

type Program = (parts: readonly string[]) => Promise<number>;

const stdio = async () => (await import("../cli/index.ts")).processIo();

const PROGRAMS: Readonly<Record<Verb, Program>> = {
  agent: (parts) => runServer(parts, true).then(() => 0),
  console: async (parts) => (await import("../console/index.ts")).runConsole(parts, await stdio()),
  ctl: async (parts) => (await import("../ctl/index.ts")).runCtl(parts, await stdio()),
  dev: async (parts) => (await import("../dev/index.ts")).runDev(parts),
  disaster: async (parts) => {
    const { runDisaster } = await import("../disaster/index.ts");
    return runDisaster(parts, {
      stdout: (text) => printAll(STDOUT, text),
      stderr: (text) => printAll(STDERR, text),
      isTerminal: process.stderr.isTTY,
      env: process.env,
    });
  },
  guard: async (parts) => (await import("../guard/index.ts")).runGuard(parts, await stdio()),
  health: (parts) => PROGRAMS.ctl(["health", ...parts]),
  subnet: async (parts) => {
    const { runSubnet } = await import("../subnet/index.ts");
    const { HOLDFAST_VERSION: version } = await import("./config/versions.ts");
    const { notifySystemd } = await import("./process/notify-systemd.ts");
    const notifyReady = (): void => void notifySystemd(process.env, "READY=1");
    return runSubnet(parts, { ...(await stdio()), version, notifyReady });
  },
  utl: async (parts) => {
    const { runUtl } = await import("../utl/index.ts");
    return runUtl(parts, {
      stdout: (text) => printAll(STDOUT, text),
      stderr: (text) => printAll(STDERR, text),
    });
  },
};

const program = new Map<string | undefined, Program>(Object.entries(PROGRAMS)).get(process.argv[2]);
if (program === undefined) await runServer(process.argv.slice(2));
else process.exitCode = await program(process.argv.slice(3));

async function runServer(parts: readonly string[], isAgent = false): Promise<void> {
  const { textFor } = await import("./config/texts.ts");
  const text = textFor(parts, isAgent);
  if (text !== undefined) printAll(STDOUT, text);
  else await (await import("./serve.ts")).serve(parts, isAgent);
}
