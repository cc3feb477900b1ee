/** The requests that `ctl fleet` makes: two HTTP routes and a gRPC method, all with JSON bodies. */
import type { FleetCommand, FleetStatus } from "#fleet";
import { errorText, printable } from "#base";
import { CliError } from "#cli";
import { endpointsOf, tlsOf } from "#cli/open-client";
import type { UnaryMethod } from "#client";
import { Code } from "#errors";
import type { Finding } from "#runbook";
import type { Context } from "../context.ts";
import { clusterReaderOf } from "../health/cluster-reader.ts";
import { findingsAt } from "#health-report";
import { httpGet } from "#cli/http-get";
import { holdingTimers } from "#host";
import { sleep } from "#io";
import { withTargets } from "../health/targets.ts";
import { clustersWarning } from "./other-clusters.ts";

/**
 * The timeout for reading health findings. If a host hangs, `fleet status` is delayed by half of
 * this time.
 */
const FINDINGS_TIMEOUT_MS = 3_000;
const RETRY_MS = 200;
const NO_AGENT = 'this server runs without an agent; start it as "holdfast agent"';

const COMMAND: UnaryMethod<FleetCommand, { decision: string }> = {
  path: "/holdfast.Fleet/Command",
  // A command describes the desired state, so sending it twice is harmless.
  repeat: "idempotent",
  encode: (command) => Buffer.from(JSON.stringify(command)),
  decode: (bytes) => JSON.parse(bytes.toString()) as { decision: string },
};

/** Sends a fleet command, and resolves when the leader has committed it. */
export async function sendCommand(context: Context, command: FleetCommand): Promise<void> {
  const client = await context.client();
  const endMs = performance.now() + context.timeoutMs;
  for (;;) {
    try {
      await client.unary(COMMAND, command, { timeoutMs: context.timeoutMs });
      return;
    } catch (error) {
      const { code } = error as { code?: unknown };
      if (code === Code.UNIMPLEMENTED) throw new CliError(NO_AGENT);
      if (code === Code.FAILED_PRECONDITION)
        throw new CliError(printable(errorText(error).replace(/^.*desc = /, "")));
      if (code !== Code.UNAVAILABLE || performance.now() > endMs) throw error;
    }
    await sleep(holdingTimers, RETRY_MS);
  }
}

/** The fleet status from the first endpoint that knows a leader, else from any that responds. */
export async function readStatus(context: Context): Promise<FleetStatus> {
  context.settle();
  const endpoints = await endpointsOf(context.flags, context.io);
  const tls = tlsOf(context.flags, endpoints);
  const urls = endpoints.map((endpoint) =>
    endpoint.includes("://") ? endpoint : `${tls === undefined ? "http" : "https"}://${endpoint}`,
  );
  const failures: string[] = [];
  let leaderless: FleetStatus | undefined;
  for (const url of urls) {
    try {
      const page = await httpGet(`${url.replace(/\/$/, "")}/fleet/status`, {
        tls,
        timeoutMs: context.timeoutMs,
      });
      if (page.status !== 200)
        throw new Error(page.status === 404 ? NO_AGENT : `status ${page.status}`);
      const status = withTargets(JSON.parse(page.body) as FleetStatus, context);
      if (status.leader !== undefined) return status;
      leaderless ??= status;
    } catch (error) {
      failures.push(`${url}: ${printable(errorText(error))}`);
    }
  }
  if (leaderless !== undefined) return leaderless;
  throw new CliError(`cannot get the fleet's status from ${failures.join("; ")}`);
}

/**
 * The cluster's health findings. Undefined if no endpoint serves them, or credentials are needed.
 */
export async function readFindings(context: Context): Promise<readonly Finding[] | undefined> {
  const client = await context.client();
  return await findingsAt(clusterReaderOf(context, client, FINDINGS_TIMEOUT_MS), client.endpoints);
}

export async function readClustersWarning(context: Context): Promise<string> {
  const client = await context.client();
  const reader = clusterReaderOf(context, client, FINDINGS_TIMEOUT_MS / 2);
  return await clustersWarning(reader, client.endpoints);
}
