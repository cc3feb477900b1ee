/**
 * The commands `endpoint health`, `endpoint status` and `endpoint hashkv` (CT-14 to CT-16). They
 * query all endpoints in parallel.
 */
import { formatDuration, storePassMsMax } from "#base";
import { type AlarmKind, type Client, isRefusal } from "#client";
import { CliError, CliExit, countFlag, Exit } from "#cli";
import { isOtherDiskAlarm } from "#wire";
import type { Command } from "../command.ts";
import type { Context } from "../context.ts";
import { CLUSTER_FLAG, endpointsOf } from "../endpoint-list.ts";
import {
  type At,
  type EndpointHealth,
  healthLine,
  printHashKv,
  printHealth,
  printStatus,
} from "../print/endpoints.ts";
import { alarmName, alarmNumber } from "../print/maintenance.ts";

export const endpointHealth: Command = {
  usage: "[options]",
  description:
    "An endpoint is healthy if it serves a linearizable read within --command-timeout and no\n" +
    "alarm is active, except for another member's disk. Exits with 1 if any endpoint is unhealthy.",
  examples: [{ line: "etcdctl endpoint health --cluster -w table", says: "check every member" }],
  flags: [CLUSTER_FLAG],
  run: async (context, _, flags) => {
    const endpoints = await endpointsOf(context, flags);
    const client = await context.client();
    const found = await Promise.all(endpoints.map((endpoint) => probe(context, client, endpoint)));
    if (context.format === "simple") printHealthLines(context, found);
    else context.print(printHealth(found, context));
    if (found.some(({ isHealthy }) => !isHealthy)) throw new CliError("unhealthy cluster");
  },
};

/**
 * Prints a line for each endpoint: to stdout if it is healthy, else to stderr. When emulating
 * etcdctl 3.4 or older, all lines go to stderr.
 */
function printHealthLines(context: Context, found: readonly EndpointHealth[]): void {
  for (const one of found) {
    if (one.isHealthy && context.minor > 4) context.out(healthLine(one));
    else context.err(healthLine(one));
  }
}

async function probe(
  { minor, timeoutMs }: Context,
  client: Client,
  endpoint: string,
): Promise<EndpointHealth> {
  const begin = performance.now();
  const left = { endpoint, timeoutMs };
  let error = "";
  try {
    await client.kv.get("health", left);
  } catch (failure) {
    // "Permission denied" still proves that the linearizable read reached a quorum.
    if (!isRefusal(failure, "PermissionDenied")) error = (failure as Error).message;
  }
  const took = formatDuration(performance.now() - begin);
  // etcdctl checks alarms since 3.5.
  if (error === "" && minor > 4) {
    left.timeoutMs = Math.max(1, timeoutMs - (performance.now() - begin));
    error = await alarmsAt(client, left);
  }
  return { endpoint, isHealthy: error === "", took, error };
}

async function alarmsAt(
  client: Client,
  options: { endpoint: string; timeoutMs: number },
): Promise<string> {
  try {
    const { header, alarms } = await client.maintenance.alarms("none", options);
    const shown = alarms.filter(
      (one) => !isOtherDiskAlarm({ ...one, alarm: alarmNumber(one.alarm) }, header.memberId),
    );
    return shown.length === 0 ? "" : alarmText(shown.map(({ alarm }) => alarm));
  } catch {
    return "Unable to fetch the alarm list";
  }
}

function alarmText(alarms: readonly AlarmKind[]): string {
  return `Active Alarm(s): ${alarms.map((alarm) => `${alarmName(alarm)} `).join("")}`;
}

export const endpointStatus: Command = {
  usage: "[options]",
  description:
    "Prints each endpoint's version, size, role and Raft indexes. Exits with 1 if an endpoint\n" +
    "does not respond. For a diagnosis, run `holdfast health`.",
  examples: [{ line: "etcdctl endpoint status --cluster -w table", says: "show every member" }],
  flags: [CLUSTER_FLAG],
  run: async (context, _, flags) => {
    const { found, failure } = await queryAll(context, await endpointsOf(context, flags), {
      what: "status",
      ask: (client, endpoint, options) => client.at(endpoint).status(options),
    });
    context.print(printStatus(found, context));
    if (failure !== undefined) throw new CliExit(Exit.ERROR);
  },
};

export const endpointHashKv: Command = {
  usage: "[options]",
  description:
    "Prints a hash of all keys and their history. Members with the same data print the same\n" +
    "hash. Use --rev to compare members while the cluster is taking writes. Unless\n" +
    "--command-timeout is given, the timeout grows by 1 s for each 10 MB of the store.",
  examples: [
    { line: "etcdctl endpoint hashkv --cluster", says: "compare the data of all members" },
    { line: "etcdctl endpoint hashkv --cluster --rev=4711", says: "compare at a fixed revision" },
  ],
  flags: [CLUSTER_FLAG, countFlag("rev", 0, "maximum revision to hash (default: the latest)")],
  run: async (context, _, flags) => {
    const revision = Math.max(0, flags.count("rev"));
    const { found, failure } = await queryAll(context, await endpointsOf(context, flags), {
      what: "hash",
      ask: async (client, endpoint, options) => {
        const member = client.at(endpoint);
        if (context.flags.isGiven("command-timeout")) return member.hashKv(revision, options);
        const { dbSizeBytes } = await member.status(options);
        return member.hashKv(revision, {
          timeoutMs: options.timeoutMs + storePassMsMax(dbSizeBytes),
        });
      },
    });
    context.print(printHashKv(found, context));
    if (failure !== undefined) throw new CliError(failure.message);
  },
};

interface Query<T> {
  readonly what: string;
  readonly ask: (
    client: Client,
    endpoint: string,
    options: { readonly timeoutMs: number },
  ) => Promise<T>;
}

/** Queries all endpoints in parallel. Results keep their order; failures go to stderr. */
async function queryAll<T>(
  context: Context,
  endpoints: readonly string[],
  query: Query<T>,
): Promise<{ readonly found: readonly At<T>[]; readonly failure: Error | undefined }> {
  const client = await context.client();
  const { timeoutMs } = context;
  const results = await Promise.allSettled(
    endpoints.map((endpoint) => query.ask(client, endpoint, { timeoutMs })),
  );
  const found: At<T>[] = [];
  let failure: Error | undefined;
  results.forEach((result, at) => {
    const endpoint = endpoints[at] as string;
    if (result.status === "fulfilled") return void found.push({ endpoint, answer: result.value });
    failure = result.reason as Error;
    const { what } = query;
    context.err(`Failed to get the ${what} of endpoint ${endpoint} (${failure.message})\n`);
  });
  return { found, failure };
}
