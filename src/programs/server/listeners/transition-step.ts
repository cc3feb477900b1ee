/**
 * Tells the operator the next step in moving a running cluster to --cluster-secret-file with
 * --tls-transition. The advice is based on the connections that this member has seen.
 */
import { peerAddressOf } from "#base";
import { diagnose, type Finding } from "#runbook";
import type { ServerConfig } from "../config/config.ts";

/** The maximum number of client addresses that a finding lists. */
const CLIENTS_NAMED_MAX = 8;

export interface TransitionState {
  readonly config: Pick<ServerConfig, "name" | "clientTls" | "peerTls">;
  /** The other members. */
  readonly peers: readonly { readonly name: string; readonly peerUrls: readonly string[] }[];
  /**
   * For each peer address, whether the last connection to it used the cluster secret. A peer that
   * is down has no entry.
   */
  readonly dialled: ReadonlyMap<string, boolean>;
  /** Whether hosts that are not members, such as a fleet's standbys, also need the secret. */
  readonly hasStandbys: boolean;
  readonly oldClients: readonly string[];
}

/** A finding that gives the next step of the TLS transition. Empty if no port is in transition. */
export function transitionStep(state: TransitionState): Finding[] {
  const { name, clientTls, peerTls } = state.config;
  const ways = new Set([clientTls.movesFrom, peerTls.movesFrom].flatMap((way) => way ?? []));
  if (ways.size === 0) return [];
  const old = [...ways]
    .map((way) => (way === "plain" ? "plain text" : "its old certificates"))
    .join(" and ");
  const hosts = peerTls.movesFrom === undefined ? [] : hostsWithoutSecret(state);
  if (hosts.length > 0) return [diagnose("tls-transition-hosts", { name, old, hosts })];
  if (state.oldClients.length > 0) {
    const clients = state.oldClients.toSorted();
    const more = clients.splice(CLIENTS_NAMED_MAX).length;
    if (more > 0) clients.push(`and ${more} more`);
    return [diagnose("tls-transition-clients", { name, old, clients })];
  }
  const changes = [
    "without --tls-transition",
    ...(ways.has("certificates") ? ["without its old certificate flags"] : []),
    ...(ways.has("plain") ? ["with https in any client and peer URL flags"] : []),
  ].join(" and ");
  return [diagnose("tls-transition-done", { name, old, changes })];
}

function hostsWithoutSecret({ peers, dialled, hasStandbys }: TransitionState): string[] {
  const members = peers
    .filter(({ peerUrls }) => !peerUrls.some((url) => dialled.get(peerAddressOf(url))))
    .map(({ name, peerUrls }) => name || peerUrls.join());
  const listed = new Set(peers.flatMap(({ peerUrls }) => peerUrls.map(peerAddressOf)));
  const others = [...dialled].filter(([address, hasSecret]) => !hasSecret && !listed.has(address));
  return [...members, ...(hasStandbys ? others.map(([address]) => address) : [])];
}
