import { CliError, type Command, switchFlag } from "#cli";
import { newSecret, readSecretFile, replaceSecretFile, summaryOf } from "#host/pki";
import {
  afterStep,
  nextStep,
  reasonsToRefuse,
  RESTART_ADVICE,
  type RotationStep,
} from "../rotation.ts";
import { indented, SECRET_FILE_FLAG, secretPathOf, QUERY_FLAGS, responsesOf } from "./shared.ts";

const REMEDIES = {
  hosts: "Give every host the same file and start those that are down, or use --force.",
  clients:
    'Give these clients new files from "holdfast pki client" and restart them, ' +
    "or use --ignore-clients.",
};

export const rotate: Command = {
  usage: "--cluster-secret-file <file> [options]",
  description: [
    "Takes the next of three steps in the file: add a new secret, switch to it, drop the old one.",
    "Copy the file to every host after each step; hosts reread it without a restart. It first asks",
    "the hosts, and refuses a step that would cut off one of them, or a client.",
  ].join("\n"),
  examples: [
    {
      line: "holdfast pki rotate --cluster-secret-file cluster.secret",
      says: "on one of the hosts",
    },
  ],
  flags: [
    SECRET_FILE_FLAG,
    ...QUERY_FLAGS,
    switchFlag("ignore-clients", "drop the old secret although clients still use it"),
    switchFlag("force", "take the step without asking the hosts"),
  ],
  arity: [0, 0],
  run: async ({ io }, _args, flags) => {
    const path = secretPathOf(flags, io);
    const file = await readSecretFile(path);
    const summary = summaryOf(file);
    if (!flags.on("force")) {
      const reasons = reasonsToRefuse(await responsesOf(file, flags), summary);
      const kinds = flags.on("ignore-clients")
        ? (["hosts"] as const)
        : (["hosts", "clients"] as const);
      const kind = kinds.find((one) => reasons[one].length > 0);
      if (kind !== undefined) {
        throw new CliError(
          `the next step is not safe yet, so ${path} is unchanged:\n` +
            `${indented(reasons[kind])}${REMEDIES[kind]}`,
        );
      }
    }
    const step = nextStep(summary);
    const changed = afterStep(file, step, newSecret);
    await replaceSecretFile(path, file, changed);
    const copy = `Copy ${path} to every host.`;
    const texts: Record<RotationStep, string> = {
      add: `Step 1 of 3: added secret ${changed.next?.id}.\n${copy} Then run this command again.`,
      switch:
        `Step 2 of 3: switched to secret ${changed.current.id}; ` +
        `${summary.current} is still accepted.\n` +
        `${copy} Give every client new files from "holdfast pki client".\n` +
        `${RESTART_ADVICE} Then run this command again.`,
      drop:
        `Step 3 of 3: dropped secret ${summary.previous}.\n` +
        `${copy} Each then closes the connections that use the old secret.\n` +
        'Check with "holdfast pki status". If the old secret has leaked, ' +
        "its holder can pose as a host to\n" +
        "a client until that client is restarted with its new ca.pem.",
    };
    io.stdout(`${texts[step]}\n`);
  },
};
