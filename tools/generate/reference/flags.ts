/** The server's flags, from the table that also drives parsing and `--help`. */
import {
  describeFlag,
  type Flag,
  type FlagName,
  FLAGS,
  isOwn,
} from "../../../src/programs/server/config/flag-table.ts";
import { IGNORED_BY_ETCD } from "../../../src/programs/server/config/flags/legacy.ts";
import { prose, table, wrap } from "./markdown.ts";

/** Holdfast's own flags in the groups that otherwise hold etcd's. */
const ADDED: ReadonlySet<string> = new Set(["cluster-secret-file", "tls-san", "tls-transition"]);

/** etcd's flags whose default or effect differs. Their help text says what Holdfast does. */
const DIFFERENT: ReadonlySet<string> = new Set<FlagName>([
  "auto-compaction-mode",
  "auto-compaction-retention",
  "backend-batch-interval",
  "client-cert-auth",
  "compaction-sleep-interval",
  "cors",
  "distributed-tracing-address",
  "enable-pprof",
  "enable-v2",
  "listen-client-http-urls",
  "log-outputs",
  "logger",
  "quota-backend-bytes",
  "socket-reuse-address",
]);

const AGREEMENT: Readonly<Record<Flag["agreement"], string>> = {
  none: "",
  value: "Must have the same value on all hosts.",
  presence: "Must be set on all hosts or on none.",
  effect: "Must have the same effect on all hosts.",
};

const AGREEMENT_CELL: Readonly<Record<Flag["agreement"], string>> = {
  none: "",
  value: "Same value",
  presence: "All or none",
  effect: "Same effect",
};

function entry(flag: Flag): string[] {
  const facts = [
    `Type: ${flag.kind}.`,
    flag.default === "" ? "" : `Default: \`${flag.default}\`.`,
    AGREEMENT[flag.agreement],
  ];
  return [`### \`--${flag.name}\``, prose(describeFlag(flag)), wrap(facts.join(" "))];
}

function row(flag: Flag): string[] {
  const difference = [
    describeFlag({ ...flag, help: DIFFERENT.has(flag.name) ? flag.help : "" }),
    flag.untilMinor === undefined ? "" : `Removed in etcd 3.${flag.untilMinor + 1}.`,
  ];
  return [
    `\`--${flag.name}\``,
    flag.default === "" ? "" : `\`${flag.default}\``,
    AGREEMENT_CELL[flag.agreement],
    prose(difference.join(" ")),
  ];
}

function namesOf(listed: readonly Flag[]): string {
  return `${listed.map(({ name }) => `--${name}`).join(", ")}.`;
}

function oldSpellings(old: readonly Flag[]): string[] {
  const renamed = old.filter(({ replacedBy }) => replacedBy !== undefined);
  const ignored = old.filter(({ name }) => IGNORED_BY_ETCD.includes(name));
  const gates = old.filter((flag) => !renamed.includes(flag) && !ignored.includes(flag));
  return [
    "### Old spellings",
    prose(`These mean the same as the flags without the prefix: ${namesOf(renamed)}`),
    prose(`These became feature gates, and like --feature-gates have no effect: ${namesOf(gates)}`),
    prose(`These are accepted and ignored, as in etcd: ${namesOf(ignored)}`),
  ];
}

export function flags(): string[] {
  const current = FLAGS.filter(({ section }) => section !== undefined);
  const own = current.filter((flag) => isOwn(flag) || ADDED.has(flag.name));
  const ownSections = Map.groupBy(own, (flag) => (isOwn(flag) ? flag.section : "Holdfast"));
  const etcdSections = Map.groupBy(
    current.filter((flag) => !own.includes(flag)),
    ({ section }) => section,
  );
  return [
    ...[...ownSections].flatMap(([title, listed]) => [`## ${title}`, ...listed.flatMap(entry)]),
    "## etcd's flags",
    wrap(
      "These mean the same as in etcd, except as noted here and under " +
        "[Compatibility](../compatibility.md#differences-from-etcd). " +
        "`holdfast --help` describes each of them.",
    ),
    ...[...etcdSections].flatMap(([title, listed]) => [
      `### ${title}`,
      table(["Flag", "Default", "On all hosts", "Difference"], listed.map(row)),
    ]),
    ...oldSpellings(FLAGS.filter(({ section }) => section === undefined)),
  ];
}
