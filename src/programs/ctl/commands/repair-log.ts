/** `repair log`: prints the integrity and repair events from each member's journal. */
import { quote } from "#base";
import { badArgs, CliError, CliExit, Exit, singleFlag, textFlag } from "#cli";
import type { ClusterMember } from "#client";
import { type ClusterReader, fetchDetails, listByFirst } from "#health-report";
import { parseRepairEvents, parseSelfReport, type RepairEventRow } from "#verdict";
import type { Command } from "../command.ts";
import { clusterReaderOf } from "../health/cluster-reader.ts";

const PAGE_MS_MAX = 5_000;

export const repairEvents: Command = {
  usage: "[options]",
  description:
    "Each entry records a finding, the reason for the decision, and the action taken. Entries\n" +
    "of all members are merged by time. Exits with 1 if a member cannot be queried.",
  examples: [
    { line: "etcdctl repair log", says: "events of all members" },
    {
      line: "etcdctl repair log --member m2 -w json",
      says: "events of one member, machine-readable",
    },
  ],
  flags: [singleFlag(textFlag("member", "", "query only the member with this name or ID"))],
  run: async (context, args, flags) => {
    if (args.length > 0) throw badArgs("repair log takes no arguments");
    const format = context.requireFormat("simple", "json");
    const client = await context.client();
    const { members } = await listByFirst(client, PAGE_MS_MAX);
    const wanted = flags.text("member");
    const asked = members.filter(
      ({ name, id }) => wanted === "" || name === wanted || id.toString(16) === wanted,
    );
    if (asked.length === 0) throw new CliError(`member ${quote(wanted)} not found`);
    const reader = clusterReaderOf(context, client, PAGE_MS_MAX);
    const results = await Promise.allSettled(asked.map((member) => rowsOf(reader, member)));
    const rows = results.flatMap((one) => (one.status === "fulfilled" ? one.value : []));
    rows.sort((a, b) => (a.at < b.at ? -1 : a.at > b.at ? 1 : 0));
    context.out(format === "json" ? `${JSON.stringify(rows)}\n` : eventsText(rows));
    const failed = results.filter((one) => one.status === "rejected");
    for (const { reason } of failed) context.err(`${(reason as Error).message}\n`);
    if (failed.length > 0) throw new CliExit(Exit.ERROR);
  },
};

async function rowsOf(reader: ClusterReader, member: ClusterMember): Promise<RepairEventRow[]> {
  const name = member.name || member.id.toString(16);
  const failed = (why: string): Error => new Error(`cannot get the events of ${name}: ${why}`);
  if (member.clientUrls.length === 0) throw failed("it was never started");
  const page = await Promise.any(
    member.clientUrls.map((url) => fetchDetails(reader.get, url)),
  ).catch(({ errors }: AggregateError) => {
    throw failed((errors[0] as Error).message);
  });
  const rows = parseRepairEvents(page, name);
  if (rows !== undefined) return rows;
  if (parseSelfReport(page)?.needs !== undefined)
    throw failed("they need a user with the role root");
  throw failed("it has no event log; is it a Holdfast server?");
}

/** Formats each event as three lines, with control characters escaped. */
export function eventsText(rows: readonly RepairEventRow[]): string {
  if (rows.length === 0) return "no integrity or repair events\n";
  const plain = (text: string): string => quote(text).slice(1, -1).replaceAll('\\"', '"');
  return rows
    .map(
      ({ member, at, kind, found, why, done }) =>
        `${plain(at)}  ${plain(member)}  ${plain(kind)}: ${plain(found)}\n` +
        `    why:  ${plain(why)}\n    done: ${plain(done)}\n`,
    )
    .join("");
}
