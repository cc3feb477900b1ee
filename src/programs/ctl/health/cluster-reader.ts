/** Queries members over gRPC with the command's client, and over HTTP for status pages. */
import type { Client } from "#client";
import type { Context } from "../context.ts";
import { httpGet } from "#cli/http-get";
import { tlsOf } from "#cli/open-client";
import { type ClusterReader, isDetailsUrl, listByMajority, QUORUM_MS } from "#health-report";

/** Creates a ClusterReader. `timeoutMs` applies to each member separately. */
export function clusterReaderOf(
  context: Context,
  client: Client,
  timeoutMs: number,
): ClusterReader {
  const tls = tlsOf(context.flags, client.endpoints);
  const options = { timeoutMs, failFast: true };
  return {
    minor: context.minor,
    timeoutMs,
    list: () => listByMajority(client, timeoutMs, QUORUM_MS),
    get: async (url) => {
      const headers = isDetailsUrl(url) ? client.credentialHeaders(url) : {};
      return (await httpGet(url, { tls, timeoutMs, headers })).body;
    },
    status: (endpoint) => client.at(endpoint).status(options),
    alarms: async (endpoint) => {
      const { alarms } = await client.maintenance.alarms("none", { ...options, endpoint });
      return alarms;
    },
  };
}
