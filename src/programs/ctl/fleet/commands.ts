/** `ctl fleet`: shows and steers a cluster whose hosts run `holdfast agent`. */
import type { FleetStatus, HostStatus } from "#fleet";
import { errorText, plural, printable } from "#base";
import { badArgs, CliError, durationFlag, switchFlag, table } from "#cli";
import { holdingTimers } from "#host";
import { sleep } from "#io";
import type { Command } from "../command.ts";
import type { Context } from "../context.ts";
import { withTargets } from "../health/targets.ts";
import { readClustersWarning, readFindings, readStatus, sendCommand } from "./api.ts";
import { findingsText, HEADER, hostRow, planLine, planText, statusText } from "./print.ts";
import { StopWait } from "./stop-wait.ts";

const POLL_MS = 250;
/** While a command waits for the fleet, it prints any step that takes longer than this. */
const TELL_WAIT_MS = 5_000;
/**
 * How long a committed command may be missing from the fleet status, as happens during a leader
 * change. After this time, the command is assumed to have been overridden.
 */
const STALE_MS_MAX = 5_000;

const WAIT_FLAGS = [
  switchFlag("no-wait", "return as soon as the leader has accepted the command"),
  durationFlag("timeout", "10m", "how long to wait; the fleet continues after this command exits"),
];

export const status: Command = {
  usage: "[options]",
  arity: [0, 0],
  examples: [
    { line: "etcdctl fleet status", says: "hosts, roles, versions and failure tolerance" },
  ],
  flags: [],
  run: async (context) => {
    const [now, found, warning] = await Promise.all([
      readStatus(context),
      readFindings(context),
      readClustersWarning(context),
    ]);
    const findings = withTargets(found, context);
    context.print({
      simple: () => statusText(now) + findingsText(findings),
      table: () => table(HEADER, now.hosts.map(hostRow)) + findingsText(findings),
      json: () => `${printable(JSON.stringify({ ...now, findings }))}\n`,
    });
    if (warning !== "") context.err(warning);
  },
};

export const plan: Command = {
  usage: "[options]",
  arity: [0, 0],
  examples: [{ line: "etcdctl fleet plan", says: "the next step, or the rule that blocks it" }],
  flags: [],
  run: async (context) => {
    const now = await readStatus(context);
    context.print({
      simple: () => planText(now),
      json: () => `${printable(JSON.stringify({ ...now.plan, events: now.events }))}\n`,
    });
  },
};

export const resize: Command = {
  usage: "[options] <voters>",
  arity: [1, 1],
  examples: [
    { line: "etcdctl fleet resize 5", says: "five voters, as soon as there are five hosts" },
  ],
  flags: WAIT_FLAGS,
  run: async (context, [text = ""]) => {
    if (!/^\d{1,9}$/.test(text)) throw badArgs(`"${text}" is not a number of voters`);
    const size = Number(text);
    await sendCommand(context, { kind: "resize", size });
    if (size % 2 === 0)
      context.err(`Warning: ${size} voters survive no more failures than ${size - 1}\n`);
    const stops = new StopWait();
    const end = await follow(
      context,
      (now) => isSettled(now) && stops.isOver(now.hosts, performance.now()),
      (now) => now.size === size,
    );
    warnOfMissingVoters(context, "the size is set", end);
  },
};

export const voterZones: Command = {
  usage: "[options] <zone>[,<zone>...]",
  arity: [0, Infinity],
  description:
    "Replicas in these zones become voters one at a time, and the former voters become\n" +
    "replicas. The command is refused unless enough replicas have caught up. To follow the\n" +
    "progress after an interruption, run it again.",
  examples: [
    { line: "etcdctl fleet voter-zones west", says: "switch over to the site west" },
    {
      line: "etcdctl fleet voter-zones --clear",
      says: "let every zone vote, as before a downgrade",
    },
  ],
  flags: [switchFlag("clear", "let every zone vote, and run no replicas"), ...WAIT_FLAGS],
  run: async (context, args, flags) => {
    const zones = args.flatMap((text) => text.split(",").map((zone) => zone.trim()));
    if (zones.includes("") || flags.on("clear") !== (zones.length === 0)) {
      throw badArgs(
        'give either the zones or --clear; "fleet status" shows the present voter zones',
      );
    }
    await sendCommand(context, { kind: "voter-zones", zones });
    const isInside = (zone: string): boolean => zones.length === 0 || zones.includes(zone);
    const isStored = ({ voterZones: now = [] }: FleetStatus): boolean =>
      new Set(zones).size === now.length && now.every(isInside);
    const isDone = ({ hosts, plan: { state, rule } }: FleetStatus): boolean => {
      const voters = hosts.filter(isVoter);
      const isMoved = voters.every(({ zone }) => isInside(zone));
      // Keep waiting while a host outside the voter zones has yet to start or catch up as a
      // replica.
      const isReturning = hosts.some(
        ({ zone, role, health, isDrained }) =>
          !isInside(zone) &&
          !isDrained &&
          health !== "down" &&
          (role === "standby" || health === "catching-up"),
      );
      if (isReturning && rule !== "voter-zones") return false;
      return isMoved && state !== "acting" && rule !== "catching-up";
    };
    await follow(context, isDone, isStored);
  },
};

export const drain: Command = {
  usage: "[options] <host>",
  arity: [1, 1],
  description:
    "A standby takes the member's place first. Without one, the cluster has one voter fewer.\n" +
    "The host's data is kept. Once the command succeeds without --no-wait, the host can be\n" +
    "switched off. <host> is its name, its ID or its peer URL.",
  examples: [
    { line: "etcdctl fleet drain db3", says: "move the member off db3" },
    { line: "etcdctl fleet drain db3 --undo", says: "make db3 a standby again" },
  ],
  flags: [switchFlag("undo", "let the host have a member again"), ...WAIT_FLAGS],
  run: async (context, [host = ""], flags) => {
    const undo = flags.on("undo");
    await sendCommand(context, { kind: "drain", host, undo });
    const stop = new StopWait();
    const rowsOf = (now: FleetStatus): HostStatus[] =>
      now.hosts.filter(({ id, name, peerUrls }) => [id, name, ...peerUrls].includes(host));
    const isDone = (now: FleetStatus): boolean => {
      const rows = rowsOf(now);
      // Whether the host is a voter again, or a standby that the fleet does not need. If so,
      // undoing the drain is complete, even if the fleet is blocked for some other reason.
      const isPlaced = rows.some(
        (row) => isVoter(row) || (row.role === "standby" && now.voters >= now.size),
      );
      if (undo) return isSettled(now) || (now.plan.state === "blocked" && isPlaced);
      const isRemoved = rows.every(({ memberId }) => memberId === undefined);
      return isRemoved && stop.isOver(rows, performance.now());
    };
    const end = await follow(context, isDone, (now) =>
      rowsOf(now).every(({ isDrained }) => isDrained !== undo),
    );
    if (!undo) warnOfMissingVoters(context, `${printable(host)} is drained`, end);
  },
};

export const restart: Command = {
  usage: "[options]",
  arity: [0, 0],
  description:
    "Each agent starts the program that is installed on its host: standbys first, then\n" +
    "followers, then the leader. It stops, with exit code 1, if a host does not come back\n" +
    "within --dead-after.",
  examples: [{ line: "etcdctl fleet restart", says: "upgrade to the installed version" }],
  flags: [switchFlag("cancel", "restart no further hosts"), ...WAIT_FLAGS],
  run: async (context, _args, flags) => {
    const cancel = flags.on("cancel");
    await sendCommand(context, { kind: "restart", cancel });
    if (cancel) return context.out("The restart was canceled.\n");
    await follow(context, (now) => {
      if (now.restart?.state !== "stopped") return now.restart?.state === "done";
      throw new CliError(printable(`the restart stopped: ${now.restart.reason}`));
    });
  },
};

function isVoter({ role }: HostStatus): boolean {
  return role === "leader" || role === "voter";
}

function warnOfMissingVoters(context: Context, done: string, end: FleetStatus | undefined): void {
  if (end === undefined) return;
  const running = end.hosts.filter((host) => isVoter(host) && host.health !== "down").length;
  if (running >= end.size) return;
  context.err(
    `Warning: ${done}, but the cluster runs only ${running} of ${end.size} voters and ` +
      `can tolerate ${plural(end.failureTolerance, "failure")}\n`,
  );
}

/** Whether the fleet has converged, or can make no more progress until another host arrives. */
function isSettled({ plan: { state, rule } }: FleetStatus): boolean {
  return state === "converged" || ["no-standby", "no-link", "voter-zones"].includes(rule ?? "");
}

/**
 * Waits for the fleet to carry out the command that was just sent. Polls the fleet status until
 * `isDone` returns true, and prints the leader's decisions meanwhile. Resolves with the last
 * status, or with undefined under --no-wait.
 *
 * `isStored` returns whether the requested change is still part of the fleet's desired state. If it
 * stays false, the wait fails.
 */
async function follow(
  context: Context,
  isDone: (now: FleetStatus) => boolean,
  isStored: (now: FleetStatus) => boolean = () => true,
): Promise<FleetStatus | undefined> {
  const { flags } = context;
  if (flags.on("no-wait")) {
    context.out('Accepted; "fleet plan" shows the progress.\n');
    return undefined;
  }
  const endMs = performance.now() + flags.durationMs("timeout");
  let printed: Set<string> | undefined;
  let last = "";
  let pollsWithoutCommand = 0;
  let waiting = { text: "", tellAtMs: Infinity };
  while (performance.now() < endMs) {
    // Tolerate a failed status request: the endpoint may be the host that is restarting.
    const now = await readStatus(context).catch((error: unknown) => errorText(error));
    last = typeof now === "string" ? now : planLine(now).trim();
    if (typeof now !== "string" && now.leader !== undefined) {
      const own = now.events.findLastIndex(({ text }) => COMMAND_EVENT.test(text));
      printed ??= new Set(now.events.slice(0, Math.max(0, own)).map(({ at, text }) => at + text));
      for (const { at, text } of now.events) {
        if (!printed.has(at + text)) context.out(`${printable(text)}\n`);
        printed.add(at + text);
      }
      pollsWithoutCommand = isStored(now) ? 0 : pollsWithoutCommand + 1;
      if (pollsWithoutCommand * POLL_MS > STALE_MS_MAX)
        throw new CliError('a later decision replaced this command; "fleet plan" shows it');
      if (pollsWithoutCommand === 0 && isDone(now)) {
        context.out(planLine(now));
        return now;
      }
    }
    // Ignore countdowns when comparing, so that the same step is not printed again.
    const wait = last.replaceAll(/\d+s\b/g, "");
    if (wait !== waiting.text) waiting = { text: wait, tellAtMs: performance.now() + TELL_WAIT_MS };
    if (performance.now() >= waiting.tellAtMs) {
      context.err(`${last}\n`);
      waiting.tellAtMs = Infinity;
    }
    await sleep(holdingTimers, POLL_MS);
  }
  throw new CliError(`not finished within --timeout; the fleet continues. ${last}`);
}

/** Matches the fleet events that record an operator's command. */
const COMMAND_EVENT =
  /^(set the size|(set|clear) the voter zones|drain |stop draining|restart all)/;
