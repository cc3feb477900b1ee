/** The server's flags, from the table that also drives parsing and `--help`. */
import { describeFlag, type Flag, FLAGS } from "../../../src/programs/server/config/flag-table.ts";
import { prose, wrap } from "./markdown.ts";

const AGREEMENT: Readonly<Record<Flag["agreement"], string>> = {
  none: "",
  value: "Must have the same value on all hosts.",
  presence: "Must be set on all hosts or on none.",
  effect: "Must have the same effect on all hosts.",
};

function entry(flag: Flag): string[] {
  const facts = [
    `Type: ${flag.kind}.`,
    flag.default === "" ? "" : `Default: \`${flag.default}\`.`,
    AGREEMENT[flag.agreement],
    flag.untilMinor === undefined ? "" : `Removed in etcd 3.${flag.untilMinor + 1}.`,
  ];
  return [`### \`--${flag.name}\``, prose(describeFlag(flag)), wrap(facts.join(" "))];
}

export function flags(): string[] {
  const sections = Map.groupBy(FLAGS, ({ section }) => section ?? "Old spellings");
  return [...sections].flatMap(([title, listed]) => [`## ${title}`, ...listed.flatMap(entry)]);
}
