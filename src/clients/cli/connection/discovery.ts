/** Discovers endpoints from a domain's SRV records, as etcd's clients do. */
import { lookupSrv } from "#host/outbound";
import { CliError } from "../exit.ts";

/**
 * Returns the endpoints in the domain's SRV records, TLS endpoints first. `service` selects one of
 * several clusters in the domain, or is "".
 */
export async function discover(domain: string, service: string): Promise<string[]> {
  const suffix = service === "" ? "" : `-${service}`;
  const found = await Promise.allSettled([
    urls("https", `_etcd-client-ssl${suffix}._tcp.${domain}`),
    urls("http", `_etcd-client${suffix}._tcp.${domain}`),
  ]);
  const endpoints = found.flatMap((one) => (one.status === "fulfilled" ? one.value : []));
  if (endpoints.length > 0) return endpoints;
  const reasons = found.flatMap((one) =>
    one.status === "rejected" ? [(one.reason as Error).message] : [],
  );
  throw new CliError(`dns lookup errors: ${reasons.join(" and ") || "no records"}`);
}

async function urls(scheme: string, name: string): Promise<string[]> {
  const records = await lookupSrv(name);
  return records.map((record) => `${scheme}://${record.name}:${record.port}`);
}
