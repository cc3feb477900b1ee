/** Findings about settings, files and versions that must be the same on all hosts, but differ. */
import { plural, shellLine } from "#base";
import { flagsAt } from "./place.ts";
import { REFUSAL_EFFECTS, related, type RelationsOf } from "./relations.ts";
import { type Facts, list, type RunbookRow, warning } from "./row.ts";

/** A setting that differs between hosts. `groups` has one list of host names for each value. */
type Difference = Facts<{
  setting: string;
  groups: readonly (readonly string[])[];
  /** The ID of each group's cluster secret. Set if the different secrets prevent connections. */
  secretIds?: readonly string[];
  isCutOff?: true;
  /** The hosts whose secret file is from an earlier step of a rotation. */
  outdated?: readonly string[];
  /**
   * The voter zones stored in the cluster. If set, `groups` has a single group: the hosts whose
   * --voter-zones differs from this value.
   */
  stored?: readonly string[];
  /** The fleet's compaction mode. If set, `groups` has the hosts that ask for another. */
  compaction?: string;
}>;

const DEPENDS =
  "what the cluster does depends on which member leads, or on which one a client reaches";

const between = ({ groups }: Difference): string =>
  groups.map((names) => `(${list(names)})`).join(" and ");

/** A specific message for differing voter zones, compaction or cluster secrets, or undefined. */
function explained(facts: Difference): RunbookRow | undefined {
  const { setting, secretIds, stored, compaction, groups, place } = facts;
  if (compaction !== undefined) {
    return warning(
      `${setting} of ${list(groups.flat())} differs from the cluster's automatic compaction ` +
        `(${compaction})`,
      "the flag has no effect now, but changes what history is kept once most voters have it",
      "restart these hosts one at a time without the flag; to change the cluster instead, give " +
        "all hosts the same --auto-compaction-mode and --auto-compaction-retention" +
        flagsAt(place),
    );
  }
  if (stored !== undefined) {
    const change =
      stored.length === 0
        ? `without ${setting}`
        : `with ${shellLine(`${setting}=${stored.join()}`)}`;
    return warning(
      `${setting} of ${list(groups.flat())} differs from the cluster's voter zones ` +
        `(${list(stored) || "all"})`,
      "a restore uses the flag's value, and would place the voters in other zones",
      "unless you plan to switch back, restart these hosts one at a time " +
        `${change}${flagsAt(place)}`,
    );
  }
  if (secretIds === undefined) return undefined;
  return warning(
    `${setting} differs between ${between(facts)}, which use the secrets ` +
      `${secretIds.join(" and ")}`,
    "these hosts cannot connect to each other",
    "compare the files with `holdfast pki status`, and copy the one that the cluster uses now " +
      "over the other file, which needs no restart",
  );
}

function updateSecret({ outdated }: Difference): string | undefined {
  if (outdated === undefined) return undefined;
  return (
    `the file of ${list(outdated)} is from an earlier step of a rotation; copy another host's ` +
    "file over it, which needs no restart"
  );
}

const OF_SETTING: RelationsOf = ({ setting }) =>
  setting === "--quota-backend-bytes" ? { kind: "quota-setting" } : {};

export const AGREEMENT_STATES = {
  /**
   * Hosts differ in [a flag that must match](docs/reference/flags.md), the content of a file or
   * their version, and no host has changed that setting for ten minutes. Also reported if a host
   * cannot connect because its cluster secret differs, or if its `--voter-zones` or its flags of
   * automatic compaction differ from what the fleet has stored.
   */
  "settings-differ": related(
    (facts) => (facts["isCutOff"] ? { explains: REFUSAL_EFFECTS } : OF_SETTING(facts)),
    (facts: Difference) =>
      explained(facts) ??
      warning(
        `${facts.setting} differs between ${between(facts)}`,
        DEPENDS,
        updateSecret(facts) ??
          "make it the same on all hosts, restarting one at a time if it is a " +
            `flag${flagsAt(facts.place)}`,
      ),
  ),
  /**
   * Hosts differ in a flag, the content of a file or their version, and a rolling change appears to
   * be in progress.
   *
   * `changed` lists the most recently started hosts, which appear to have the new value.
   */
  "settings-changing": related(
    OF_SETTING,
    (facts: Difference & { readonly changed: readonly string[] }) =>
      warning(
        `a change of ${facts.setting} is in progress: it differs between ${between(facts)}`,
        `until it is the same everywhere, ${DEPENDS}`,
        updateSecret(facts) ??
          `if this change is intended, complete it; otherwise correct ${list(facts.changed)}`,
      ),
  ),
  /**
   * A fleet of an earlier release may have compacted for space, but neither its flags nor its data
   * prove it. See [Automatic compaction](docs/operating/capacity.md#automatic-compaction).
   */
  "compaction-unknown": ({ place }: Facts<object>) =>
    warning(
      "the fleet cannot tell whether it compacted its history before its upgrade or restore",
      "it keeps all history, which can fill the quota",
      "restart the hosts one at a time with --auto-compaction-mode=space, or with " +
        `--auto-compaction-mode=periodic to keep all history${flagsAt(place)}`,
    ),
  /**
   * A host's secret file or CRL lacks certificate revocations that another host has. The host still
   * enforces those revocations. See [TLS](docs/operating/tls.md).
   *
   * `revoked` has the first few names and serial numbers. It is empty for users other than root.
   */
  "revocations-missing": (
    facts: Facts<{
      file: string;
      count: number;
      hosts: readonly string[];
      revoked: readonly string[];
      /** Whether this host's file also has revocations that the files of `hosts` lack. */
      hasOwn?: boolean;
    }>,
  ) => {
    const { file, count, hosts, revoked } = facts;
    const which =
      revoked.length === 0 ? "" : ` (${list(revoked)}${count > revoked.length ? ", ..." : ""})`;
    return warning(
      `its ${file} lacks ${plural(count, "revocation")} of ${list(hosts)}${which}`,
      "the members still refuse those certificates, but a restored cluster that " +
        "has this file would not",
      facts.hasOwn === true
        ? "this file also has revocations that those hosts lack, so do not overwrite it; revoke " +
            "the missing certificates in this file, and then copy it to every host"
        : `copy the file from ${list(hosts)} to this host, which needs no restart. If that file ` +
            "is lost or not usable, or `holdfast pki status` shows that it has a secret that you " +
            "have dropped, revoke them again in this host's file instead",
    );
  },
  /**
   * A member runs without `--backup-encrypt-to`. It does not write backups as long as other members
   * have that flag. See [Backups](docs/operating/backup.md).
   */
  "backup-unencrypted": ({ cause, place }: Facts<{ cause: string }>) =>
    warning(
      `it has no --backup-encrypt-to, and writes no backups because ${cause}`,
      "backups stop if the members that encrypt fail",
      "restart it with the same --backup-encrypt-to; to turn encryption off, remove that flag " +
        `from all members${flagsAt(place)}`,
    ),
};
