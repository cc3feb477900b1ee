/**
 * Detects a voter whose backup path leads to a separate directory, although other voters share one
 * directory at the same path. Pure.
 */
import { diagnose, type Finding } from "#runbook";
import type { HostHealth } from "./report-routes.ts";

type Host = Pick<HostHealth, "backupDirectory" | "name"> & {
  readonly member?:
    | { readonly id: string; readonly status?: { readonly isLearner: boolean } | undefined }
    | undefined;
};

const idsAt = ({ backupDirectory }: Host): readonly string[] => backupDirectory?.memberIds ?? [];

/**
 * Returns a finding for each voter that is alone in its backup directory, while other voters share
 * a directory at the same path. Hosts that see backups of the same members are assumed to share a
 * directory. One directory per host, or one per site, is valid and is not reported.
 */
export function backupSharingFindings(hosts: readonly Host[]): Finding[] {
  const voters = hosts.filter(
    (one) => one.member?.status?.isLearner === false && idsAt(one).length > 0,
  );
  const byPath = Map.groupBy(voters, ({ backupDirectory }) => backupDirectory?.path);
  return [...byPath].flatMap(([path, same]) => {
    const groups = [...Map.groupBy(same, (host) => idsAt(host).toSorted().join()).values()];
    const shared = groups.find((group) => group.length > 1);
    if (shared === undefined) return [];
    const sharedBy = shared.map(({ name }) => name);
    const sharedIds = shared.flatMap(idsAt);
    const cause = `its ${path} is not the directory that ${sharedBy.join(", ")} share at that path`;
    // Hosts list their directories at slightly different times, so any overlap in the member IDs
    // that they saw is taken to mean the same directory.
    return groups
      .flatMap((group) => (group.length === 1 ? group : []))
      .filter((host) =>
        idsAt(host).every((id) => id === host.member?.id || !sharedIds.includes(id)),
      )
      .map(({ name }) => diagnose("backup-failing", { name, cause, sharedBy }));
  });
}
