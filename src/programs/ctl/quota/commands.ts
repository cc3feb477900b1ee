/** `quota set`, `quota list` and `quota delete`. */
import { parseSize } from "#base";
import { badArgs, CliError, countFlag, type Flags, parseInt64, switchFlag, textFlag } from "#cli";
import type { UnaryMethod } from "#client";
import { holdingTimers } from "#host";
import { sleep } from "#io";
import { AUTH } from "#auth-methods";
import { printDone } from "../auth/print.ts";
import type { Command } from "../command.ts";
import type { Context } from "../context.ts";
import { callExtension } from "../extension-call.ts";
import { QUOTA_DELETE, QUOTA_LIST, QUOTA_SET, type QuotaRow, type Subject } from "./methods.ts";
import { limitsText, printQuotas, stateOf, subjectText } from "./print.ts";

const COUNT_POLL_MS = 200;

export const quotaSet: Command = {
  usage: "[options] (prefix <prefix> | user <name>)",
  description:
    "Limits the bytes and keys under a prefix, or the requests per second of a user on each\n" +
    "member. Replaces all limits that the prefix or user had. A full prefix refuses only writes\n" +
    "that grow it. Waits until the keys that a prefix already has are counted.",
  examples: [
    {
      line: "etcdctl quota set prefix /registry/events/ --bytes 500MB --keys 200000",
      says: "keep events from filling the store",
    },
    {
      line: "etcdctl quota set user backup --rate 100 --warn-only",
      says: "log when a user sends over 100 requests a second",
    },
  ],
  flags: [
    {
      ...textFlag("bytes", "", "limit on a prefix's keys and values, such as 500MB or 2GiB"),
      valueName: "size",
    },
    countFlag("keys", 0, "limit on the number of keys under a prefix"),
    {
      ...textFlag(
        "rate",
        "",
        "limit on a user's requests per second on each member, such as 100/s",
      ),
      valueName: "number",
    },
    switchFlag("warn-only", "log and count requests over a limit, but do not refuse them"),
  ],
  run: async (context, args, flags) => {
    const subject = subjectOf("set", args);
    const limits = limitsOf(subject, flags);
    const quota = { ...subject, ...limits, warnOnly: flags.on("warn-only") };
    const answer = await call(context, QUOTA_SET, quota);
    const row = await untilCounted(context, subject);
    const line = `Quota of ${subjectText(subject)} set: ${limitsText(row)}\n`;
    context.print(printDone(answer, line, context));
    if (row.user === "" && !row.warnOnly && stateOf(row) !== "ok") {
      context.err("Warning: the prefix is already full, so writes that grow it are refused\n");
    }
    if (subject.prefix.toString().endsWith("*")) {
      context.err(
        "Warning: * is not a wildcard here, so the quota covers only keys that begin with " +
          `${JSON.stringify(subject.prefix.toString())}; ` +
          "delete it and set it again without the *\n",
      );
    }
    if (row.user !== "") await warnOfUnknownUser(context, row.user);
  },
};

export const quotaList: Command = {
  usage: "",
  description:
    "Prints each quota with its usage. A user's request rate is the recent peak on the member\n" +
    "that responds.",
  examples: [{ line: "etcdctl quota list -w table", says: "see which prefix is nearly full" }],
  flags: [],
  run: async (context, args) => {
    if (args.length > 0) throw badArgs("quota list command accepts no arguments");
    context.print(printQuotas(await call(context, QUOTA_LIST, undefined), context));
  },
};

export const quotaDelete: Command = {
  usage: "(prefix <prefix> | user <name>)",
  description: "Removes the limits of a prefix or a user. No key is deleted.",
  examples: [{ line: "etcdctl quota delete prefix /registry/events/", says: "lift the limits" }],
  flags: [],
  run: async (context, args) => {
    const subject = subjectOf("delete", args);
    const answer = await call(context, QUOTA_DELETE, subject);
    context.print(printDone(answer, `Quota of ${subjectText(subject)} deleted\n`, context));
  },
};

function subjectOf(command: string, args: readonly string[]): Subject {
  const [kind, name = ""] = args;
  if (args.length === 2 && kind === "prefix") return { prefix: Buffer.from(name), user: "" };
  if (args.length === 2 && kind === "user" && name !== "") {
    return { prefix: Buffer.alloc(0), user: name };
  }
  throw badArgs(`quota ${command} command needs "prefix <prefix>" or "user <name>"`);
}

function limitsOf({ user }: Subject, flags: Flags) {
  const given = ["bytes", "keys", "rate"].filter((name) => flags.isGiven(name));
  if (user !== "" && given.join() !== "rate") {
    throw badArgs("a quota for a user takes --rate, and neither --bytes nor --keys");
  }
  if (user === "" && (given.length === 0 || given.includes("rate"))) {
    throw badArgs("a quota for a prefix takes --bytes, --keys or both, and no --rate");
  }
  const limit = (name: string, value: number | undefined, wanted = "a number above 0"): bigint => {
    if (!flags.isGiven(name)) return 0n;
    if (value !== undefined && value > 0 && Number.isSafeInteger(value)) return BigInt(value);
    throw badArgs(`--${name} must be ${wanted}`);
  };
  const size = "a size above 0, such as 4096, 500MB or 2GiB";
  return {
    maxBytes: limit("bytes", parseSize(flags.text("bytes")), size),
    maxKeys: limit("keys", flags.count("keys")),
    maxRequestsPerSecond: limit(
      "rate",
      rateOf(flags.text("rate")),
      "a whole number of requests per second above 0, such as 100 or 100/s",
    ),
  };
}

function rateOf(text: string): number | undefined {
  try {
    return Number(parseInt64(text.replace(/\/s(ec(ond)?)?$/, ""), 0));
  } catch {
    return undefined;
  }
}

/** Warns if the quota's user is unknown. This is not an error: the user may be added later. */
async function warnOfUnknownUser(context: Context, user: string): Promise<void> {
  const name = JSON.stringify(user);
  if (!(await call(context, AUTH.status, {})).enabled) {
    context.err(`Warning: authentication is off, so this limits only the certificate ${name}\n`);
  } else if (!(await call(context, AUTH.userList, {})).names.includes(user)) {
    context.err(`Warning: the user ${name} does not exist; see \`holdfast ctl user list\`\n`);
  }
}

/**
 * Waits until the cluster has counted the existing keys toward a new quota. The cluster keeps
 * counting if the command is interrupted.
 */
async function untilCounted(context: Context, subject: Subject): Promise<QuotaRow> {
  for (let polls = 0; ; polls += 1) {
    const { quotas } = await call(context, QUOTA_LIST, undefined);
    const row = quotas.find(
      (one) => one.user === subject.user && one.prefix.equals(subject.prefix),
    );
    if (row === undefined) throw new CliError("the quota was set, but has since been deleted");
    if (!row.counting) return row;
    if (polls === 1) context.err("Counting the existing keys; the limits apply afterwards\n");
    await sleep(holdingTimers, COUNT_POLL_MS);
  }
}

function call<Q, R>(context: Context, method: UnaryMethod<Q, R>, request: Q): Promise<R> {
  const lacking = "this endpoint has no quotas: every member must run Holdfast";
  return callExtension(context, method, request, lacking);
}
