/** The flags of the agent and of the watchdog, and their conversion to options. */
import { join } from "node:path";
import { errorText } from "#base";
import {
  countFlag,
  durationFlag,
  FlagError,
  type Flags,
  type FlagSpec,
  pathFlag,
  switchFlag,
  textFlag,
  variableOf,
} from "#cli";
import type { SubnetAgentOptions } from "../agent/agent.ts";
import { type Family, namespaceOf, parseAddress, parseHostAddress } from "#subnet-store";
import type { UnderlayOptions } from "../kernel/underlay.ts";
import { STORE_FLAGS } from "./store-flags.ts";

export const CHECK_MS = 1_000;
/**
 * The longest interval between lease renewals. A lease lasts 24 hours, so with hourly renewals it
 * survives a store outage of 23 hours.
 */
const RENEW_MINUTES_MAX = 60;
const LEASE_MINUTES = 24 * 60;

/** Current and former flanneld flags for features that this agent lacks. */
const UNSUPPORTED = [
  "kube-api-url",
  "kube-annotation-prefix",
  "kubeconfig-file",
  "net-config-path",
  "set-node-network-unavailable",
  "networks",
  "watch-networks",
  "subnet-dir",
  "listen",
  "remote",
  "remote-keyfile",
  "remote-certfile",
  "remote-cafile",
  "vmodule",
  "log_backtrace_at",
];

function repeatedFlag(name: string, help: string): FlagSpec {
  return { name, kind: "repeated", initial: "", help };
}

export const WATCHDOG_FLAGS: readonly FlagSpec[] = [
  ...STORE_FLAGS,
  repeatedFlag("iface", "interface for traffic between hosts, by name or address; repeatable"),
  repeatedFlag("iface-regex", "the same as a regular expression; tried after --iface"),
  textFlag(
    "iface-can-reach",
    "",
    "use the interface and source address of the route to this address",
  ),
  textFlag("public-ip", "", "IPv4 address at which other hosts reach this one"),
  textFlag("public-ipv6", "", "IPv6 address at which other hosts reach this one"),
  pathFlag("subnet-file", "/run/flannel/subnet.env", "file that tells the CNI plugin the subnet"),
  textFlag("bridge", "cni0", "bridge that the CNI plugin attaches containers to"),
  pathFlag("metadata-file", "", "Cloud Foundry's container list (store.json), to check as well"),
  durationFlag("grace-period", "25s", "how long new hosts wait after the store lost its data"),
  textFlag("watchdog-address", "127.0.0.1:10007", "address of the watchdog's health endpoint"),
  textFlag("statsd-address", "", "host:port to send flannel_watchdog.flanneldown to"),
  countFlag("v", 0, "log level; 1 or more also logs every change to routes and devices"),
];

export const AGENT_FLAGS: readonly FlagSpec[] = [
  ...WATCHDOG_FLAGS,
  pathFlag("state-dir", "/var/lib/holdfast-subnet", "directory for what must survive a reboot"),
  switchFlag("ip-masq", "masquerade traffic that leaves the container network"),
  switchFlag("ip-masq-fully-random-disable", "do not randomize source ports when masquerading"),
  switchFlag("ip-blackhole-route", "drop traffic to unused addresses of this host's subnet"),
  {
    ...switchFlag("iptables-forward-rules", "accept forwarded container traffic"),
    initial: "true",
  },
  countFlag("iptables-resync", 5, "seconds between checks of the firewall rules and routes"),
  countFlag("subnet-lease-renew-margin", 60, "renew at least this many minutes before expiry"),
  textFlag("healthz-ip", "0.0.0.0", "address for /healthz, /readyz and /metrics"),
  countFlag("healthz-port", 0, "port for /healthz, /readyz and /metrics; 0 disables them"),
  countFlag("probe-port", 10_007, "UDP port for probes between hosts' subnets; 0 disables them"),
  switchFlag("watchdog", "check every second, and serve the result at --watchdog-address"),
  switchFlag("watchdog-exit", "as --watchdog, and exit with 1 on a problem that needs a drain"),
  switchFlag("kube-subnet-mgr", "not supported: leases are kept in etcd"),
  { ...switchFlag("logtostderr", "log to stderr, the only choice"), initial: "true" },
  switchFlag("version", "print the version and exit"),
];

/**
 * Rejects the unsupported flanneld options that get past the flag parser: certain flag values, and
 * environment variables.
 */
export function rejectUnsupported(
  flags: Flags,
  env: Readonly<Record<string, string | undefined>>,
): void {
  if (flags.on("kube-subnet-mgr")) {
    throw new FlagError("--kube-subnet-mgr is not supported: this agent keeps its leases in etcd");
  }
  if (!flags.on("logtostderr")) throw new FlagError("--logtostderr=false is not supported");
  for (const name of UNSUPPORTED) {
    const variable = variableOf("FLANNELD", name);
    if (env[variable]) throw new FlagError(`--${name} is not supported; unset ${variable}`);
  }
}

export function countIn(flags: Flags, name: string, min: number, max: number): number {
  const value = flags.count(name);
  if (value < min || value > max) throw new FlagError(`--${name} must be from ${min} to ${max}`);
  return value;
}

export interface Address {
  readonly host: string;
  readonly port: number;
}

/** Parses a flag's value as an address. Undefined if the flag is empty. */
export function addressOf(flags: Flags, name: string): Address | undefined {
  const text = flags.text(name);
  if (text === "") return undefined;
  const match = /^(?:\[(.+)\]|([^:]+)):(\d+)$/.exec(text);
  const port = Number(match?.[3]);
  if (!(port >= 1 && port <= 65_535)) throw new FlagError(`--${name} "${text}" is not host:port`);
  return { host: match?.[1] ?? match?.[2] ?? "", port };
}

function underlayOf(flags: Flags): UnderlayOptions {
  const address = (name: string, family?: Family): string | undefined => {
    const text = flags.text(name);
    const parsed = family ? parseHostAddress(text, family) : parseAddress(text)?.address;
    if (text === "" || parsed !== undefined) return parsed;
    throw new FlagError(`--${name} "${text}" is not an IP${family ? `v${family}` : ""} address`);
  };
  const patterns = flags.repeated("iface-regex").map((source) => {
    try {
      return new RegExp(source);
    } catch (error) {
      throw new FlagError(`--iface-regex: ${errorText(error)}`);
    }
  });
  return {
    interfaces: flags.repeated("iface"),
    patterns,
    canReach: address("iface-can-reach"),
    publicIp: address("public-ip", 4),
    publicIpv6: address("public-ipv6", 6),
  };
}

export function watchdogOptions(flags: Flags): SubnetAgentOptions {
  const graceMs = flags.durationMs("grace-period");
  if (graceMs < 0) throw new FlagError("--grace-period must not be negative");
  return {
    prefix: namespaceOf(flags.text("etcd-prefix")),
    underlay: underlayOf(flags),
    subnetFile: flags.text("subnet-file"),
    bridge: flags.text("bridge"),
    metadataFile: flags.text("metadata-file") || undefined,
    graceSeconds: Math.ceil(graceMs / 1000),
    renewMs: RENEW_MINUTES_MAX * 60_000,
    auditMs: CHECK_MS,
    stateFile: undefined,
    manages: undefined,
  };
}

export function hasWatchdog(flags: Flags): boolean {
  return flags.on("watchdog") || flags.on("watchdog-exit");
}

export function agentOptions(flags: Flags): SubnetAgentOptions {
  const margin = countIn(flags, "subnet-lease-renew-margin", 1, LEASE_MINUTES - 1);
  const firewallMs = countIn(flags, "iptables-resync", 1, 86_400) * 1000;
  const random = flags.on("ip-masq-fully-random-disable") ? "plain" : "random-fully";
  if (flags.text("state-dir") === "") throw new FlagError("--state-dir is empty");
  return {
    ...watchdogOptions(flags),
    renewMs: Math.min(LEASE_MINUTES - margin, RENEW_MINUTES_MAX) * 60_000,
    auditMs: hasWatchdog(flags) ? CHECK_MS : firewallMs,
    stateFile: join(flags.text("state-dir"), "state.json"),
    manages: {
      masquerade: flags.on("ip-masq") ? random : "off",
      acceptForwarding: flags.on("iptables-forward-rules"),
      hasBlackhole: flags.on("ip-blackhole-route"),
      firewallMs,
      probePort: countIn(flags, "probe-port", 0, 65_535) || undefined,
    },
  };
}
