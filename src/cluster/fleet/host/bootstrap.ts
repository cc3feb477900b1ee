/**
 * Decides whether this empty host creates the cluster. Pure.
 *
 * Each host publishes a ticket, which is a random value that it can use only once. Each host stores
 * on disk a bootstrap vote for one candidate's ticket. The candidate bootstraps a single-member
 * cluster once it has --bootstrap-expect votes, including its own. A host withdraws its vote only
 * when it sees the candidate still empty and with a new ticket, which makes the old ticket
 * unusable. Creating two clusters would therefore take twice --bootstrap-expect hosts.
 *
 * A host without its volume looks like a new one. So no host votes for an empty cluster, or creates
 * one, while any listed host is unreachable.
 */
import { compareKeys } from "#base";
import { quorumSize } from "#quorum";
import { type HostFacts, namesOf } from "#recovery";
import { type Infer, object, string } from "#schema";
import { duplicatesAmong, duplicateText } from "../duplicate-ids.ts";
import { mayVoteIn } from "../record.ts";
import type { HostReport } from "../report.ts";
import { chooseRestorer } from "./newest-backups.ts";

export type BootstrapVote = Infer<typeof BOOTSTRAP_VOTE>;
export const BOOTSTRAP_VOTE = object({
  host: string,
  name: string,
  ticket: string,
  /** The candidate's first peer URL. A stored vote may lack it. */
  peerUrl: string.optional(),
});

export type BootstrapDecision =
  | { readonly kind: "bootstrap" }
  /** Casts or withdraws this host's bootstrap vote, and invalidates the host's own ticket. */
  | { readonly kind: "bootstrap-vote"; readonly bootstrapVote: BootstrapVote | undefined }
  | { readonly kind: "wait"; readonly reason: string };

function wait(reason: string): BootstrapDecision {
  return { kind: "wait", reason };
}

export function decideBootstrap(
  self: HostReport,
  others: readonly HostReport[],
  bootstrapVote: BootstrapVote | undefined,
): BootstrapDecision {
  const servers = [...new Set([self, ...others].flatMap((host) => host.servers))].sort();
  if (servers.length > 0) {
    return wait(
      `a cluster runs without agents at ${servers.join(", ")}; restart those ` +
        'members as "holdfast agent"',
    );
  }
  const settled = others.filter(({ hasData, cluster }) => hasData || cluster !== undefined);
  // Where there are backups to restore, no host creates an empty cluster.
  const isRestore = [self, ...others].some(({ backups }) => backups === "restorable");
  const creating = settled.filter((host) => host.isOpening && !host.cluster && !host.stored);
  if (isRestore && creating.length > 0)
    return wait(`waiting for ${namesOf(creating)} to finish restoring the cluster from a backup`);
  const unread = settled.filter((host) => !host.isOpening && !host.cluster && !host.stored);
  if (unread.length > 0 && unread.length === settled.length) {
    return wait(
      `waiting for ${namesOf(unread)} to open its data directory; if this lasts, check its disk ` +
        "and its log",
    );
  }
  if (settled.some(({ hasData }) => hasData)) {
    return wait(
      `waiting for the cluster of ${namesOf(settled)} to have a leader; if this lasts, run ` +
        '"holdfast health" there',
    );
  }
  const orphans = orphanedWalText([self, ...others]);
  // Do not bootstrap if a host has a WAL without its data directory. The exception is a lone host
  // with no backups to restore: its member rebuilds the store from the WAL, or exits.
  if (orphans !== undefined && (isRestore || others.length > 0))
    return wait(`not creating a cluster, because ${orphans}`);
  if (settled.length > 0) {
    return wait(
      `waiting for cluster ${settled[0]?.cluster?.id}, of which only standbys respond; if all ` +
        `its members are lost for good, stop the agent on ${namesOf(settled)}, remove agent.json ` +
        "from its data directory and start it again",
    );
  }
  if (!mayVoteIn(self.zone, self)) {
    return wait(
      `no cluster found at --join; zone ${self.zone} is not in --voter-zones, ` +
        "so this host does not create one",
    );
  }
  if (self.bootstrapExpect === 0) {
    return wait(
      "no cluster found at --join; only hosts with --bootstrap-expect, and in --bootstrap-hosts " +
        "if that is set, create one",
    );
  }
  if (bootstrapVote !== undefined) return keepOrRelease(bootstrapVote, self, others);
  return chooseCandidate(self, others);
}

/** Names the hosts that have a WAL but no data, which points to a volume that is not mounted. */
export function orphanedWalText(hosts: readonly HostFacts[]): string | undefined {
  const orphans = hosts.flatMap(({ name, orphanedWal }) =>
    orphanedWal === undefined ? [] : [`${orphanedWal} on ${name}`],
  );
  if (orphans.length === 0) return undefined;
  return (
    `a WAL is left without its data (${orphans.sort().join(", ")}); stop the agent there, ` +
    "correct --data-dir or its mount, and start it again; to discard that WAL's writes, move it " +
    "aside instead"
  );
}

function chooseCandidate(self: HostReport, others: readonly HostReport[]): BootstrapDecision {
  const all = [self, ...others];
  const hosts = candidatesAmong(all);
  const [lowest = self, ...rest] = hosts;
  const withBackups = all.filter(({ backups }) => backups !== "none");
  if (withBackups.length > 0 && lowest.backups !== "restorable") {
    const unsure = withBackups.find(({ backupsError }) => backupsError !== undefined);
    if (unsure !== undefined) {
      return wait(
        `not creating a cluster until ${unsure.name} can tell whether backups exist: ` +
          `${unsure.backupsError}`,
      );
    }
    return wait(
      `not creating an empty cluster, because ${namesOf(withBackups)} found backups; restore ` +
        "them with --initial-restore-from (backup.restore in the Helm chart) or `holdfast " +
        "disaster restore`, or use an empty --backup-location",
    );
  }
  const expecting = all.find(({ missingBackups }) => missingBackups !== undefined);
  if (expecting !== undefined && lowest.backups !== "restorable") {
    return wait(
      `not creating an empty cluster, because ${expecting.name} finds no backups in ` +
        `--initial-restore-from ${expecting.missingBackups}; check the location and its mount, ` +
        "or remove the flag",
    );
  }
  const expected = Math.max(quorumSize(hosts.length), ...hosts.map((host) => host.bootstrapExpect));
  if (hosts.length < expected) {
    const found = `waiting for ${expected} hosts to bootstrap; found ${namesOf(hosts)}`;
    const hasOutsiders = all.some((host) => !mayVoteIn(host.zone, host));
    const silent = [...new Set(silentAmong(all))].sort().join(", ");
    const notes = [
      ...(silent === "" ? [] : [`no response from ${silent}`]),
      ...(hasOutsiders ? ["hosts outside --voter-zones do not count"] : []),
    ];
    return wait([found, ...notes, ...duplicatesAmong(all).map(duplicateText)].join("; "));
  }
  const refusal = unseenHosts(self, all, lowest.backups === "restorable");
  if (refusal !== undefined) return wait(`not creating a cluster, because ${refusal}`);
  const choice =
    lowest.backups === "restorable"
      ? chooseRestorer([lowest, ...rest], all, silentAmong(all))
      : { host: lowest };
  if ("refusal" in choice) return wait(`not restoring the cluster, because ${choice.refusal}`);
  const first = choice.host;
  if (first.id === self.id && first !== self) {
    // Like any host that gives way, invalidate the ticket, which releases the votes for it.
    if (others.some(({ pledge }) => pledge === self.ticket))
      return { kind: "bootstrap-vote", bootstrapVote: undefined };
    return wait(duplicateText([first, self]));
  }
  if (first !== self) {
    // A vote for such a host would be lost to the candidate that it waits for. If this host is that
    // candidate, its vote ends the wait, because it invalidates this host's ticket.
    if (first.pledge !== undefined && first.pledge !== self.ticket)
      return wait(
        `waiting for ${first.name}, which has agreed that another host creates the cluster`,
      );
    const { id, name, ticket, peerUrls } = first;
    return {
      kind: "bootstrap-vote",
      bootstrapVote: { host: id, name, ticket, peerUrl: peerUrls[0] },
    };
  }
  const supporters = hosts.filter((host) => host === self || host.pledge === self.ticket);
  if (supporters.length >= expected) return { kind: "bootstrap" };
  return wait(
    `waiting for ${namesOf(hosts.filter((host) => !supporters.includes(host)))} to agree`,
  );
}

/**
 * Returns a reason to wait if unreachable hosts may have a cluster. One host that may have data
 * prevents an empty cluster. A restore waits only for as many as could have created a cluster.
 */
function unseenHosts(
  self: HostReport,
  all: readonly HostReport[],
  isRestore: boolean,
): string | undefined {
  const { bootstrapExpect, unresolved = [] } = self;
  if (unresolved.length > 0) {
    return (
      `${unresolved.join(", ")} of --join has not resolved yet, and its hosts may ` +
      "already have a cluster"
    );
  }
  const silent = silentAmong(all);
  if (silent.length < (isRestore ? bootstrapExpect : 1)) return undefined;
  return (
    `${silent.length === 1 ? "a host of --join does" : `${silent.length} hosts of --join do`} ` +
    "not respond and may already have a cluster " +
    `(${[...new Set(silent)].sort().join(", ")}); start them, or take them out of --join`
  );
}

/** The longest list of unresponsive --join hosts that any host reports. */
function silentAmong(all: readonly HostReport[]): readonly string[] {
  return all.map((host) => host.silent ?? []).sort((a, b) => b.length - a.length)[0] ?? [];
}

/**
 * The bootstrap candidates, one per host ID. Hosts that can restore a backup come first, and ties
 * are sorted by ID.
 */
function candidatesAmong(all: readonly HostReport[]): HostReport[] {
  const restores = ({ backups }: HostReport): number => Number(backups === "restorable");
  return all
    .filter((host) => host.bootstrapExpect > 0 && mayVoteIn(host.zone, host))
    .sort(
      (a, b) =>
        restores(b) - restores(a) ||
        compareKeys(a.id, b.id) ||
        compareKeys(a.peerUrls.join(), b.peerUrls.join()),
    )
    .filter((host, at, sorted) => sorted.findIndex(({ id }) => id === host.id) === at);
}

function keepOrRelease(
  bootstrapVote: BootstrapVote,
  self: HostReport,
  others: readonly HostReport[],
): BootstrapDecision {
  const { host, peerUrl } = bootstrapVote;
  // Ignore clones of the candidate. They have its host id, but never had its address, or forgot it
  // when they saw the candidate there.
  const reports = others.filter(
    ({ id, peerUrls, formerUrls }) =>
      id === host &&
      (peerUrl === undefined ||
        formerUrls === undefined ||
        [...peerUrls, ...formerUrls].includes(peerUrl)),
  );
  if (reports.length === 0) {
    const at = peerUrl === undefined ? "" : ` at ${peerUrl}`;
    return wait(
      `waiting for ${bootstrapVote.name}${at}, which may have created the cluster; if it is lost ` +
        `for good, stop the agent on ${self.name} and remove agent.json from its data directory`,
    );
  }
  if (reports.every(({ ticket }) => ticket !== bootstrapVote.ticket))
    return { kind: "bootstrap-vote", bootstrapVote: undefined };
  return wait(`waiting for ${bootstrapVote.name} to create the cluster`);
}
