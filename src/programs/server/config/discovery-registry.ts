/**
 * The rules of etcd's v3 discovery protocol, in which new members find each other by registering in
 * another cluster. This file names the keys, and derives the initial member list from the
 * registrations.
 */
import { posix } from "node:path";
import { ctlLine } from "#base";
import { FlagError, parseInitialCluster } from "#cli";
import type { BootstrapMember } from "#recovery";
import { ConfigError } from "./config-error.ts";

/**
 * The advice for a bad registration. Deleting it would not be enough, because a waiting etcd member
 * remembers every registration that it has seen.
 */
const START_OVER = "restart all members with a new token";

/** What a member writes to the discovery service. `value` has the syntax of --initial-cluster. */
export interface Registration {
  readonly key: string;
  readonly value: string;
}

export interface DiscoveryRegistry {
  readonly token: string;
  /** The expected number of members, as the operator wrote it to the discovery size key. */
  readonly size: string | undefined;
  /** The members' registrations, oldest first. */
  readonly registrations: readonly Registration[];
}

export type DiscoveryStep =
  | { readonly kind: "register" }
  | { readonly kind: "wait"; readonly found: number; readonly size: number }
  | { readonly kind: "bootstrap"; readonly members: BootstrapMember[] };

export function registryKeys(token: string): { size: string; members: string } {
  const prefix = posix.join("/_etcd/registry", token);
  return { size: posix.join(prefix, "_config/size"), members: posix.join(prefix, "members") };
}

/**
 * Decides this member's next step in discovery. The earliest registrations, up to the cluster size,
 * form the cluster. Throws ConfigError if `own` cannot be among them.
 */
export function nextDiscoveryStep(
  registry: DiscoveryRegistry,
  own: Registration,
  hasRegistered = false,
): DiscoveryStep {
  const size = sizeOf(registry);
  // Skip values without "=" as etcd does, since all members must select the same registrations.
  const first = registry.registrations.filter(({ value }) => value.includes("=")).slice(0, size);
  const others = first.filter(({ key }) => key !== own.key);
  if (others.length === size) {
    throw new ConfigError(
      `discovery: cluster is full: token ${registry.token} has size ${size}, and lists ` +
        `${first.map(({ value }) => value).join(",")}; to join that cluster, run "member add" ` +
        "and replace the --discovery-* flags with those that it prints; for a new cluster, use a " +
        "new token",
    );
  }
  const [name] = membersOf(own).map((member) => member.name);
  const namesake = others.find((other) => membersOf(other).some((one) => one.name === name));
  if (namesake !== undefined) {
    throw new ConfigError(
      `discovery: another member has registered as ${namesake.value}; give each member its own ` +
        `--name; if that registration is outdated, ${START_OVER}`,
    );
  }
  const stored = first.find(({ key }) => key === own.key)?.value;
  if (hasRegistered && stored !== undefined && stored !== own.value) {
    throw new ConfigError(
      `discovery: another member has the same peer URL (${stored}); give each member its own ` +
        `--initial-advertise-peer-urls, and ${START_OVER}`,
    );
  }
  if (stored !== own.value) return { kind: "register" };
  if (first.length < size) return { kind: "wait", found: first.length, size };
  return {
    kind: "bootstrap",
    members: parseInitialCluster(first.map(({ value }) => value).join()),
  };
}

function sizeOf({ token, size }: DiscoveryRegistry): number {
  if (size !== undefined && /^\+?\d+$/.test(size) && Number(size) > 0) return Number(size);
  const problem = size === undefined ? "not found" : `is bad (${JSON.stringify(size)})`;
  throw new ConfigError(
    `discovery: size key ${problem}; check --discovery-token, or set the number of members on ` +
      `the discovery service, as in: ${ctlLine("put", [registryKeys(token).size, "3"])}`,
  );
}

function membersOf({ key, value }: Registration): BootstrapMember[] {
  try {
    return parseInitialCluster(value);
  } catch (error) {
    if (!(error instanceof FlagError)) throw error;
    throw new ConfigError(`discovery: invalid peer URL in ${key}: ${error.message}; ${START_OVER}`);
  }
}
