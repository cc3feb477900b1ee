import { formatDuration } from "#base";
import { badArgs, CliExit, columns, type Command, Exit, textFlag } from "#cli";
import { type Caller, type FileSummary, readSecretFile, summaryOf } from "#host/pki";
import {
  clientsOf,
  differenceOf,
  labelOf,
  nextStep,
  hostsBehind,
  reasonsToRefuse,
  RESTART_ADVICE,
} from "../rotation.ts";
import type { HostResponses } from "../query-hosts.ts";
import { indented, SECRET_FILE_FLAG, secretPathOf, QUERY_FLAGS, responsesOf } from "./shared.ts";

export const status: Command = {
  usage: "--cluster-secret-file <file> [options]",
  description: [
    "Shows whether every host has this secret file, which secret each client uses, and the next",
    "step of a rotation. Exits with 1 unless every host has the file. It asks on the peer ports,",
    "which answer only holders of the secret.",
  ].join("\n"),
  examples: [
    {
      line: "holdfast pki status --cluster-secret-file cluster.secret --hosts 10.0.0.1",
      says: "query that host, and every host that it knows",
    },
  ],
  flags: [
    SECRET_FILE_FLAG,
    ...QUERY_FLAGS,
    { ...textFlag("write-out", "simple", "simple or json", ["simple", "json"]), short: "w" },
  ],
  arity: [0, 0],
  run: async ({ io }, _args, flags) => {
    const format = flags.text("write-out");
    if (format !== "simple" && format !== "json") {
      throw badArgs(`--write-out must be simple or json, not ${JSON.stringify(format)}`);
    }
    const contents = await readSecretFile(secretPathOf(flags, io));
    const file = summaryOf(contents);
    const responses = await responsesOf(contents, flags);
    io.stdout(format === "json" ? jsonOf(responses, file) : textOf(responses, file));
    if (hostsBehind(responses, file).length > 0) throw new CliExit(Exit.ERROR);
  },
};

function jsonOf(responses: HostResponses, file: FileSummary): string {
  const hosts = [
    ...responses.reports.map((host) => ({ ...host, clients: undefined })),
    ...responses.silent,
  ];
  const reasons = Object.values(reasonsToRefuse(responses, file)).flat();
  const clients = clientsOf(responses);
  const status = { file, hosts, clients, nextStep: nextStep(file), obstacles: reasons };
  return `${JSON.stringify(status)}\n`;
}

function textOf(responses: HostResponses, file: FileSummary): string {
  const secretText = (id: string): string => (id === file.previous ? `${id} (old)` : id);
  const hosts = columns([
    ["HOST", "SECRET", "FILE"],
    ...responses.reports.map((host) => [
      labelOf(host),
      secretText(host.current),
      differenceOf(host, file) ?? "up to date",
    ]),
    ...responses.silent.map((host) => [labelOf(host), "-", `cannot be asked: ${host.error}`]),
  ]);
  const rows = clientsOf(responses).map((client) => [
    client.name || "-",
    secretText(client.secretId),
    client.isIssued ? client.serial : "(holds the secret)",
    client.isIssued ? new Date(client.expiresAtMs).toISOString().slice(0, 10) : "-",
    client.address,
    useOf(client),
  ]);
  const header = ["CLIENT", "SECRET", "CERTIFICATE", "EXPIRES", "ADDRESS", "SEEN"];
  const clients = rows.length === 0 ? [] : [columns([header, ...rows])];
  return [hosts, ...clients, adviceOf(responses, file)].join("\n");
}

function useOf({ connections, idleMs }: Caller): string {
  return connections > 0 ? "connected" : `${formatDuration(Math.round(idleMs / 1000) * 1000)} ago`;
}

function adviceOf(responses: HostResponses, file: FileSummary): string {
  const step = nextStep(file);
  if (step === "add") {
    const behind = hostsBehind(responses, file);
    const verdict =
      behind.length === 0
        ? "Every host has this file.\n"
        : `Not every host has this file:\n${indented(behind)}`;
    return `No rotation is in progress. ${verdict}`;
  }
  const next =
    step === "switch"
      ? `2 of 3, switch to secret ${file.next}`
      : `3 of 3, drop secret ${file.previous}`;
  const reasons = Object.values(reasonsToRefuse(responses, file)).flat() as string[];
  const restart = step === "drop" ? `${RESTART_ADVICE}\n` : "";
  return reasons.length === 0
    ? `${restart}Ready for step ${next}: run "holdfast pki rotate".\n`
    : `Not ready for step ${next}:\n${indented(reasons)}`;
}
