/** Decides which host restores a lost cluster. Each may see other backups than the rest. Pure. */
import { compareText, type HostBackups, type HostReport, namesOf } from "../report.ts";

export type RestoreChoice = { readonly host: HostReport } | { readonly objection: string };

type Holder = HostReport & { readonly newest: HostBackups };

function isHolder(host: HostReport): host is Holder {
  return host.newest !== undefined;
}

/** Sorts the newest state first. Leases and users change without a new revision. */
function byState({ newest: a }: Holder, { newest: b }: Holder): number {
  return b.revision - a.revision || b.index - a.index;
}

function describe(holders: readonly Holder[]): string {
  return holders
    .toSorted((a, b) => compareText(a.name, b.name))
    .map(
      ({ name, newest }) =>
        `${name} has ${newest.directory}${newest.revision > 0 ? ` up to revision ${newest.revision}` : ""}`,
    )
    .join(", ");
}

/**
 * `able` are the hosts that may create the cluster, in an order that all hosts agree on. The first
 * has backups to restore. `all` are the hosts that respond, and `silent` the other listed ones.
 */
export function chooseRestorer(
  able: readonly [HostReport, ...HostReport[]],
  all: readonly HostReport[],
  silent: readonly string[],
): RestoreChoice {
  const unsure = all.find(({ backupsError }) => backupsError !== undefined);
  if (unsure !== undefined)
    return { objection: `${unsure.name} cannot tell which backups it has: ${unsure.backupsError}` };
  const holders = all.filter(isHolder);
  const sources = holders.filter(({ backups }) => backups === "restorable");
  const directories = new Set(sources.map(({ newest }) => newest.directory));
  const old = all.filter((host) => host.backups === "restorable" && !isHolder(host));
  if (old.length > 0) {
    // Up to 0.4.0, hosts do not compare, and vote for the first of them.
    if (directories.size <= 1) return { host: able[0] };
    return {
      objection: `the hosts' backups differ, and ${namesOf(old)} must be upgraded to compare them`,
    };
  }

  const latest = sources.filter((host) => hasSeenAll(host.newest.incarnation, sources));
  if (new Set(latest.map(({ newest }) => newest.incarnation)).size !== 1) {
    return {
      objection:
        `the hosts' backups differ, and may be of unrelated clusters: ${describe(sources)}; ` +
        "move aside those that are not to be restored",
    };
  }
  const [best] = able
    .filter((host): host is Holder => latest.some((one) => one === host))
    .sort((a, b) => byState(a, b) || Number(!!a.newest.refusal) - Number(!!b.newest.refusal));
  const incarnation = latest[0]?.newest.incarnation ?? "";
  const newer = holders.filter((host) =>
    host.newest.incarnation === incarnation
      ? best === undefined ||
        (host.newest.directory !== best.newest.directory && byState(host, best) < 0)
      : host.newest.earlier.includes(incarnation),
  );
  if (best === undefined || newer.length > 0) {
    return {
      objection:
        `the newest backups are on a host that may not restore them: ${describe(newer)}; ` +
        "copy them to a host with --initial-restore-from that may create the cluster, or move them aside",
    };
  }
  if (best.newest.refusal !== undefined) {
    return {
      objection: `${best.name} has the newest backups, but cannot restore them: ${best.newest.refusal}`,
    };
  }
  const isShared = best.newest.isShared || (sources.length > 1 && directories.size === 1);
  if (isShared || silent.length === 0) return { host: best };
  return {
    objection:
      `hosts of --join that do not respond may have newer backups (${silent.join(", ")}); ` +
      "start them, or take them out of --join",
  };
}

/** Whether each host's newest incarnation is this one, or is known to have come before it. */
function hasSeenAll(incarnation: string, sources: readonly Holder[]): boolean {
  const seen = sources
    .filter(({ newest }) => newest.incarnation === incarnation)
    .flatMap(({ newest }) => [incarnation, ...newest.earlier]);
  return sources.every(({ newest }) => seen.includes(newest.incarnation));
}
