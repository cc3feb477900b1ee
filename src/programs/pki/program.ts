import { type CliIo, runProgram } from "#cli";

/** Runs `holdfast pki` with the arguments that follow it. Resolves with the exit code. */
export function runPki(words: readonly string[], io: CliIo): Promise<number> {
  const commands = [
    {
      name: "init",
      summary: "Creates a cluster secret file",
      load: async () => (await import("./commands/init.ts")).init,
    },
    {
      name: "client",
      summary: "Issues a client certificate",
      load: async () => (await import("./commands/client.ts")).client,
    },
  ];
  const summary = "Manages TLS for a whole cluster from one secret";
  return runProgram({ name: "holdfast pki", summary, commands }, words, io);
}
