import { type CliIo, type Program, runProgram } from "#cli";

export const PKI: Program = {
  name: "holdfast pki",
  summary: "Manages TLS for a whole cluster from one secret",
  commands: [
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
    {
      name: "revoke",
      summary: "Revokes a client certificate, or all of one name",
      load: async () => (await import("./commands/revoke.ts")).revoke,
    },
    {
      name: "rotate",
      summary: "Takes the next step of replacing the secret",
      load: async () => (await import("./commands/rotate.ts")).rotate,
    },
    {
      name: "status",
      summary: "Shows which secret each host and client uses",
      load: async () => (await import("./commands/status.ts")).status,
    },
  ],
};

/** Runs `holdfast pki` with the arguments that follow it. Resolves with the exit code. */
export function runPki(words: readonly string[], io: CliIo): Promise<number> {
  return runProgram(PKI, words, io);
}
