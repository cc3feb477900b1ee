/** `alarm list` and `alarm disarm` (CT-13). */
import type { Command } from "../command.ts";
import { badArgs, type CliError } from "#cli";
import { printAlarms } from "../print/maintenance.ts";

export const alarmList: Command = {
  usage: "",
  description: "Prints each active alarm with the ID, in decimal, of the member that raised it.",
  examples: [{ line: "etcdctl alarm list", says: "prints nothing when no alarm is active" }],
  flags: [],
  run: async (context, args) => {
    if (args.length > 0) throw tooMany("list");
    const { maintenance } = await context.client();
    const { timeoutMs } = context;
    const { header, alarms } = await maintenance.alarms("none", { timeoutMs });
    context.print(printAlarms(header, alarms, context));
  },
};

export const alarmDisarm: Command = {
  usage: "",
  description:
    "Clears all alarms and prints them. Remove the cause first: free up space after NOSPACE,\n" +
    "and repair or replace the member after CORRUPT.",
  examples: [{ line: "etcdctl alarm disarm", says: "accept writes again" }],
  flags: [],
  run: async (context, args) => {
    if (args.length > 0) throw tooMany("disarm");
    const { maintenance } = await context.client();
    const { timeoutMs } = context;
    const { alarms: raised } = await maintenance.alarms("none", { timeoutMs });
    const cleared = [];
    for (const { memberId, alarm } of raised) {
      const answer = await maintenance.deactivateAlarm(memberId, alarm, { timeoutMs });
      cleared.push(...answer.alarms);
    }
    context.print(printAlarms(undefined, cleared, context));
  },
};

function tooMany(what: string): CliError {
  return badArgs(`alarm ${what} command accepts no arguments`);
}
