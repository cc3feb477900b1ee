import type { Command } from "#cli";
import { createSecretFile, newSecretFile } from "#host/pki";

export const init: Command = {
  usage: "<file>",
  description: [
    "Writes a random secret to a new file with mode 0600. It never overwrites a file.",
    "Whoever has the secret has full control of the cluster.",
  ].join("\n"),
  examples: [
    { line: "holdfast pki init /etc/holdfast/cluster.secret", says: "once for a whole cluster" },
  ],
  flags: [],
  arity: [1, 1],
  run: async ({ io }, [path = ""]) => {
    const file = newSecretFile();
    await createSecretFile(path, file);
    io.stdout(
      `Wrote cluster secret ${file.current.id} to ${path}. Whoever has it has the cluster.\n` +
        `Copy it to every host, and start each with --cluster-secret-file ${path}\n`,
    );
  },
};
