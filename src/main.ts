/**
 * The entry point: runs a subcommand, or the server if there is none. Each is imported on demand,
 * so that the command line tools do not pay for loading the server.
 */
import type { Verb } from "#cli";
import { nameProcess } from "#host/process-name";
import { printAll, STDERR, STDOUT } from "#host/print";

type Program = (parts: readonly string[]) => Promise<number>;

async function server(parts: readonly string[], isAgent: boolean): Promise<number> {
  await (await import("#server/run")).runServer(parts, isAgent);
  return 0;
}

const stdio = async () => (await import("#cli")).processIo();

const PROGRAMS: Readonly<Record<Verb, Program>> = {
  agent: (parts) => server(parts, true),
  console: async (parts) => (await import("#console")).runConsole(parts, await stdio()),
  ctl: async (parts) => (await import("#ctl")).runCtl(parts, await stdio()),
  dev: async (parts) => (await import("#dev")).runDev(parts),
  disaster: async (parts) => {
    const { runDisaster } = await import("#disaster");
    return runDisaster(parts, {
      stdout: (text) => printAll(STDOUT, text),
      stderr: (text) => printAll(STDERR, text),
      isTerminal: process.stderr.isTTY,
      restoreDraft: async (...words) => (await import("#utl/restore")).restoreDraft(...words),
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
nameProcess(program === undefined ? process.argv.slice(2) : undefined);
const running =
  program === undefined ? server(process.argv.slice(2), false) : program(process.argv.slice(3));

// The bundle is CommonJS, which has no top-level await. If the event loop empties while the program
// is still pending, exit with the code that Node.js uses for an unsettled top-level await.
const UNFINISHED_EXIT_CODE = 13;
process.once("beforeExit", () => {
  if (process.exitCode !== undefined) return;
  printAll(STDERR, "holdfast: the command ended before it had finished; this is a bug\n");
  process.exitCode = UNFINISHED_EXIT_CODE;
});
void running.then((code) => (process.exitCode = code));
