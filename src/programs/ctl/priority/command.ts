/** The `member priority` command, which shows or changes the members' leader priorities. */
import { quote } from "#base";
import { badArgs, CliError, columns, switchFlag, table } from "#cli";
import type { UnaryMethod } from "#client";
import type { Command } from "../command.ts";
import type { Context, Printable } from "../context.ts";
import { callExtension } from "../extension-call.ts";
import { headerFields, headerJson } from "../print/header.ts";
import { goJson, omitEmpty } from "../print/json.ts";
import { LEADER_RELEASE, type PrioritiesAnswer, PRIORITY_LIST, PRIORITY_SET } from "./methods.ts";

const HEADER = ["MEMBER", "ID", "PRIORITY", "SOURCE", "LEADER"];

export const memberPriority: Command = {
  usage: "[options] [<name or id> (<priority> | reset)]",
  description:
    "Prints the members' leader priorities, after changing one if it is given. Leadership moves\n" +
    "to the healthy member with the highest priority. A member with priority 0 leads only while\n" +
    "no other member can. A value set here overrides --leader-priority until it is reset or the\n" +
    "member starts with a different flag.",
  examples: [
    { line: "etcdctl member priority m1 10", says: "prefer m1 as the leader" },
    { line: "etcdctl member priority m1 reset", says: "return to its --leader-priority" },
    { line: "etcdctl member priority --release", says: "let priorities undo a move-leader" },
  ],
  flags: [switchFlag("release", "apply priorities again after move-leader has suspended them")],
  run: async (context, args, flags) => {
    const isRelease = flags.on("release");
    const [member, value] = args;
    if (args.length !== 0 && (args.length !== 2 || isRelease)) {
      throw badArgs("member priority command takes a member and a priority, or --release");
    }
    const answer =
      member === undefined || value === undefined
        ? await call(context, isRelease ? LEADER_RELEASE : PRIORITY_LIST, undefined)
        : await set(context, member, value);
    context.print(printPriorities(answer, context));
  },
};

async function set(context: Context, member: string, value: string): Promise<PrioritiesAnswer> {
  const reset = value === "reset";
  if (!reset && !/^\d{1,9}$/.test(value)) {
    throw badArgs(`invalid priority "${value}": give a whole number from 0 to 1000, or "reset"`);
  }
  const { members } = await call(context, PRIORITY_LIST, undefined);
  const [found, ...more] = members.filter(
    ({ ID, name }) => (name !== "" && name === member) || ID.toString(16) === member,
  );
  if (found === undefined || more.length > 0) {
    const problem = found === undefined ? "no member is" : "several members are";
    throw new CliError(`${problem} named "${member}"; "member priority" lists the names and IDs`);
  }
  const priority = reset ? 0 : Number(value);
  return await call(context, PRIORITY_SET, { ID: found.ID, priority, reset });
}

function call<Q, R>(context: Context, method: UnaryMethod<Q, R>, request: Q): Promise<R> {
  const lacking = "this endpoint has no leader priorities: it runs etcd";
  return callExtension(context, method, request, lacking);
}

function printPriorities(answer: PrioritiesAnswer, { isHex, minor }: Context): Printable {
  const { header, leader, held, bytes } = answer;
  const members = answer.members.toSorted((a, b) => a.name.localeCompare(b.name, "en"));
  const rows = members.map(({ ID, name, priority, flag, overridden }) => [
    name || "-",
    ID.toString(16),
    String(priority),
    overridden ? `set (flag: ${flag})` : "flag",
    ID !== leader ? "-" : held ? "held by move-leader" : "yes",
  ]);
  const fields = [
    { Leader: leader, Held: held },
    ...members.map(({ ID, name, priority, flag, overridden }) => {
      return { ID, Name: quote(name), Priority: priority, Flag: flag, Overridden: overridden };
    }),
  ].map((group) => Object.entries(group).map(([name, value]) => `"${name}" : ${value}\n`));
  const json = { header: headerJson(header), members, ...omitEmpty({ leader, held }) };
  return {
    simple: () => columns([HEADER, ...rows]),
    table: () => table(HEADER, rows),
    json: () => `${goJson(json)}\n`,
    fields: () => headerFields(header, isHex, minor) + fields.map((one) => one.join("")).join("\n"),
    protobuf: () => bytes,
  };
}
