/** Hosts disagree on something that they must agree on. */
import { flagsAt } from "./place.ts";
import { error, type Facts, list, warning } from "./row.ts";

/** `groups` has the names of the hosts that agree with each other, one list for each value. */
type Difference = Facts<{ setting: string; groups: readonly (readonly string[])[] }>;

const between = ({ groups }: Difference): string =>
  groups.map((names) => `(${list(names)})`).join(" and ");

export const AGREEMENT_STATES = {
  "settings-differ": (facts: Difference) =>
    warning(
      `${facts.setting} differs between ${between(facts)}`,
      "what the cluster does depends on which member leads, or on which one a client reaches",
      `make it the same on all hosts, restarting one at a time if it is a flag${flagsAt(facts.place)}`,
    ),
  "settings-changing": (facts: Difference) =>
    warning(
      `a change of ${facts.setting} is in progress: it differs between ${between(facts)}`,
      "none, if the change is completed",
      "go on until all hosts have it",
    ),
  "revocations-missing": (
    facts: Facts<{ file: string; count: number; hosts: readonly string[] }>,
  ) =>
    warning(
      `its ${facts.file} lacks ${facts.count === 1 ? "1 revocation" : `${facts.count} revocations`} ` +
        `that it has learned from ${list(facts.hosts)}`,
      "it refuses those certificates too, but a host that is set up from this file may not",
      `copy the file from ${list(facts.hosts)} to this host, which needs no restart`,
    ),
  "backup-unencrypted": ({ cause, place }: Facts<{ cause: string }>) =>
    error(
      `it has no --backup-encrypt-to, and writes no backups because ${cause}`,
      "backups stop if the members that encrypt fail",
      "restart it with the same --backup-encrypt-to; to turn encryption off, remove that flag " +
        `from all members${flagsAt(place)}`,
    ),
};
