/** What the commands of `holdfast pki` have in common. */
import {
  applyEnvironment,
  badArgs,
  type CliIo,
  durationFlag,
  type Flags,
  type FlagSpec,
  pathFlag,
} from "#cli";
import type { SecretFile } from "#host/pki";
import { peerUrlOf, type HostResponses, queryHosts } from "../query-hosts.ts";

export const SECRET_FILE_FLAG = pathFlag(
  "cluster-secret-file",
  "",
  "the cluster secret file; by default ETCDCTL_CLUSTER_SECRET_FILE",
);

export const QUERY_FLAGS: readonly FlagSpec[] = [
  {
    name: "hosts",
    kind: "list",
    initial: "",
    help: "hosts to ask first, as HOST, HOST:PORT or peer URLs; by default this host, on port 2380",
  },
  durationFlag("timeout", "5s", "time to wait for each host"),
];

export function responsesOf(file: SecretFile, flags: Flags): Promise<HostResponses> {
  const timeoutMs = flags.durationMs("timeout");
  if (timeoutMs <= 0) throw badArgs("--timeout must be positive");
  const hosts = flags.list("hosts").map((text) => text.trim());
  return queryHosts({ file, urls: hosts.filter((text) => text !== "").map(peerUrlOf), timeoutMs });
}

export function indented(lines: readonly string[]): string {
  return lines.map((line) => `  ${line}\n`).join("");
}

/**
 * The path of the cluster secret file, from --cluster-secret-file or ETCDCTL_CLUSTER_SECRET_FILE.
 * Throws CliError if neither is set.
 */
export function secretPathOf(flags: Flags, io: CliIo): string {
  applyEnvironment(flags, io.env, "ETCDCTL", [SECRET_FILE_FLAG]);
  const path = flags.text(SECRET_FILE_FLAG.name);
  if (path === "") throw badArgs("set --cluster-secret-file or ETCDCTL_CLUSTER_SECRET_FILE");
  return path;
}

/** Throws CliError for a name that cannot be an etcd user in a certificate. */
export function checkUserName(name: string): void {
  // RFC 5280 limits a common name to 64 characters.
  if (/^\P{Cc}{1,64}$/u.test(name) && name.trim() === name) return;
  throw badArgs(
    `${JSON.stringify(name)} cannot be a certificate's name: use 1 to 64 characters, without ` +
      "control characters or spaces at either end",
  );
}
