/** One state of the search: the hosts, their backups, and how much of each bound is used. */
import type { ClusterRef, Wait } from "#recovery";
import type { BootstrapVote } from "../../../../src/cluster/fleet/host/bootstrap.ts";
import { cached, type Log } from "./log.ts";

export interface Data {
  readonly log: Log;
  readonly id: string;
  /** "wal-only": the data volume is missing, and the WAL is on another. */
  readonly state: "running" | "stopped" | "removed" | "wal-only";
  /** It wrote the last entry as the leader, and has not stopped since, so its term goes on. */
  readonly isInOffice?: boolean;
  /** The side that told it of its removal had its writes. That side may be out of reach since. */
  readonly isReleased?: boolean;
  readonly isQuarantined?: boolean;
  readonly replacedBy?: ClusterRef | undefined;
  /** Undefined while the member has only just started, and in scopes without `tracksService`. */
  readonly service?: "serves" | "waits" | undefined;
  /** The stored wait. It outlasts the process, and `service` is then "waits". */
  readonly wait?: Wait | undefined;
  /** What had been applied, without a lineage, when the host was upgraded. */
  readonly upgradedAt?: Log | undefined;
}

export interface Host {
  readonly name: string;
  readonly hasAgent: boolean;
  /** A host without the gate decides without lineages, but is held to the promise. */
  readonly hasGate: boolean;
  readonly bootstrapExpect: number;
  readonly ticket: number;
  readonly bootstrapVote?: BootstrapVote | undefined;
  readonly data?: Data | undefined;
}

export type Holder = Host & { readonly data: Data };

export interface Bounds {
  readonly mishaps: number;
  readonly writes: number;
  /** Changes of the member list or, in some scopes, runs of the cluster's own entries. */
  readonly changes: number;
  readonly uploads: number;
}

export interface World {
  readonly hosts: readonly Host[];
  /** The newest state of each timeline in the one backup location. */
  readonly backups: readonly Log[];
  readonly used: Bounds;
  readonly tracksService: boolean;
}

export interface Move {
  readonly text: string;
  /** The hosts that it changes. */
  readonly hosts: readonly Host[];
  readonly backups?: readonly Log[];
  readonly uses?: keyof Bounds;
  /** The check that it fails. */
  readonly breach?: string | undefined;
}

export function hasData(host: Host): host is Holder {
  return host.data !== undefined;
}

export function changed(host: Holder, changes: Partial<Data>): Holder {
  const data = { ...host.data, isInOffice: false, isReleased: false, ...changes };
  const keepsService = data.state === "running" || data.wait !== undefined;
  return { ...host, data: keepsService ? data : { ...data, service: undefined } };
}

export function started(host: Host, log: Log, id: string, upgradedAt?: Log): Holder {
  return { ...host, bootstrapVote: undefined, data: { log, id, state: "running", upgradedAt } };
}

export function emptied(host: Host): Host {
  const ticket = host.bootstrapExpect > 0 ? host.ticket + 1 : 0;
  return { ...host, data: undefined, bootstrapVote: undefined, ticket };
}

export function replaced(hosts: readonly Host[], changes: readonly Host[]): Host[] {
  return hosts.map((host) => changes.find(({ name }) => name === host.name) ?? host);
}

export function after(world: World, { hosts, backups = world.backups, uses }: Move): World {
  const used = uses === undefined ? world.used : { ...world.used, [uses]: world.used[uses] + 1 };
  return { ...world, hosts: replaced(world.hosts, hosts), backups, used };
}

/** The bits of `Log.writes` that are not decisions. */
export const CLIENT_WRITES = 0xffff;

/** The bit in `Log.writes` of the next write or decision. Bit 0 is the write before the search. */
export function nextBit({ used }: World, kind: "writes" | "mishaps"): number {
  return (kind === "writes" ? 2 : CLIENT_WRITES + 1) << used[kind];
}

export function subsetsOf<T>(all: readonly T[]): T[][] {
  return all.reduce<T[][]>(
    (sets, one) => [...sets, [one], ...sets.map((set) => [...set, one])],
    [],
  );
}

export function names(hosts: readonly Host[]): string {
  return hosts.map(({ name }) => name).join("+");
}

const keys = new WeakMap<Host, string>();

export function keyOfHosts(hosts: readonly Host[]): string {
  return hosts.map((host) => cached(keys, host, () => keyOfHost(host))).join();
}

function keyOfHost({ name, ticket, bootstrapVote, data }: Host): string {
  const host = name + ticket;
  if (data === undefined) return host + (bootstrapVote?.ticket ?? "");
  const { log, id, state, isInOffice, isQuarantined, replacedBy, upgradedAt } = data;
  const flags = `${state[1]}${isInOffice ? "o" : ""}${isQuarantined ? "q" : ""}${data.isReleased ? "r" : ""}`;
  const service = [
    data.service,
    data.wait?.cluster.incarnation,
    data.wait?.voterUrls,
    data.wait?.index,
  ];
  return [host, log.serial, id, flags, replacedBy?.id, upgradedAt?.serial, ...service].join(" ");
}

export function keyOf({ hosts, backups, used }: World): string {
  return [keyOfHosts(hosts), ...Object.values(used), ...backups.map(({ serial }) => serial)].join();
}
