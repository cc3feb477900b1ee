/**
 * Defines the steps of rotating the cluster secret, and checks whether the next step is safe. Does
 * no I/O.
 */
import {
  Authority,
  type Caller,
  type FileSummary,
  type Secret,
  type SecretFile,
  type SecretReport,
} from "#host/pki";
import type { HostAddress, HostResponses } from "./query-hosts.ts";

/**
 * A step of a secret rotation. After "add", hosts accept the new secret. After "switch", they use
 * it. After "drop", they refuse the old secret.
 */
export type RotationStep = "add" | "switch" | "drop";

/**
 * Tells the operator to restart clients. This cannot be checked automatically, because hosts cannot
 * see which CA a client trusts.
 */
export const RESTART_ADVICE =
  "Restart every client once it has its new files. Many, such as kube-apiserver, read ca.pem " +
  "only\n" +
  "when they start: until then they trust the old secret.";

export function nextStep({ next, previous }: FileSummary): RotationStep {
  if (previous !== undefined) return "drop";
  return next === undefined ? "add" : "switch";
}

export function afterStep(
  file: SecretFile,
  step: RotationStep,
  newSecret: () => Secret,
): SecretFile {
  if (step === "add") return { ...file, next: newSecret() };
  if (step === "drop") return new Authority(file, "client").withoutPrevious();
  return { ...file, current: file.next as Secret, next: undefined, previous: file.current };
}

export function labelOf({ name, peerUrls }: HostAddress): string {
  return name === "" ? peerUrls.join(",") : name;
}

/** Describes how a host's copy of the secret file differs from `file`. Undefined if they match. */
export function differenceOf(host: SecretReport, file: FileSummary): string | undefined {
  if (host.failure !== undefined) return `cannot use its file: ${host.failure}`;
  const roles = ["current", "next", "previous"] as const;
  if (roles.some((role) => host[role] !== file[role])) {
    const held = roles.flatMap((role) => (host[role] === undefined ? [] : `${role} ${host[role]}`));
    return `has another file (${held.join(", ")})`;
  }
  return host.revocations === file.revocations ? undefined : "has other revocations";
}

/** One line for each host that is not known to have `file`. */
export function hostsBehind(
  { reports, silent, isComplete }: HostResponses,
  file: FileSummary,
): string[] {
  const lines = [
    ...reports.flatMap((host) => {
      const difference = differenceOf(host, file);
      return difference === undefined ? [] : `${labelOf(host)} ${difference}`;
    }),
    ...silent.map((host) => `${labelOf(host)} cannot be asked: ${host.error}`),
  ];
  if (!isComplete) lines.push("no host has listed the members; give a running member with --hosts");
  return lines;
}

/**
 * Merges the clients that the hosts report: one entry for each certificate, with its connections to
 * all hosts and its latest address.
 */
export function clientsOf({ reports }: HostResponses): Caller[] {
  const merged = new Map<string, Caller>();
  for (const client of reports.flatMap(({ clients }) => clients)) {
    const other = merged.get(client.serial);
    const latest = other !== undefined && other.idleMs < client.idleMs ? other : client;
    const connections = client.connections + (other?.connections ?? 0);
    merged.set(client.serial, { ...latest, connections });
  }
  return [...merged.values()].sort(
    (a, b) => a.name.localeCompare(b.name) || a.serial.localeCompare(b.serial),
  );
}

/**
 * Returns the clients whose certificates would stop working if the previous cluster secret were
 * dropped. A disconnected client is included until a client with the same name and address has
 * connected with a certificate from a newer secret.
 */
export function clientsBehind(responses: HostResponses, { previous }: FileSummary): Caller[] {
  const issued = clientsOf(responses).filter(({ isIssued }) => isIssued);
  const isReplaced = (old: Caller): boolean =>
    issued.some(
      ({ secretId, name, address, idleMs }) =>
        secretId !== previous &&
        name === old.name &&
        address === old.address &&
        idleMs <= old.idleMs,
    );
  return issued.filter(
    (client) => client.secretId === previous && (client.connections > 0 || !isReplaced(client)),
  );
}

export interface RefusalReasons {
  readonly hosts: readonly string[];
  readonly clients: readonly string[];
}

/**
 * The hosts and clients that make the next rotation step unsafe. Hosts are checked even before the
 * first step, in case the operator's own `file` is outdated.
 */
export function reasonsToRefuse(responses: HostResponses, file: FileSummary): RefusalReasons {
  const clients = clientsBehind(responses, file).map(
    ({ name, address, secretId, serial }) =>
      `client "${name}" at ${address} still uses secret ${secretId} (certificate ${serial})`,
  );
  return { hosts: hostsBehind(responses, file), clients };
}
