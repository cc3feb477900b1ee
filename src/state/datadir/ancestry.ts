/**
 * A cluster's ancestors: the incarnation that it was restored or recovered from, and that
 * incarnation's own ancestors. They are a row of table `cluster`, so members that join later have
 * them too.
 *
 * The row is written once, before the cluster's log begins. It includes the cluster ID to reveal a
 * stale row: `disaster recover` of release 0.4.0 and older keeps the row but changes the ID.
 */
import { type Backend, CLUSTER_ANCESTRY } from "#backend";
import { parseJsonObject, stringsOf } from "#base";
import { formatId } from "./ids.ts";

/** The most ancestors that are recorded. Their IDs must fit into one backup file name. */
const ANCESTORS_MAX = 8;

/** Parses the row's ancestor IDs, nearest first, without checking which cluster wrote the row. */
export function ancestorsIn(value: Buffer | undefined): string[] {
  return stringsOf(parseJsonObject(value?.toString() ?? "")?.["ancestors"]);
}

/**
 * Reads the cluster's ancestors from the store. Returns undefined if the cluster began empty, or
 * was restored by an earlier release that did not record them.
 */
export function readAncestors(
  backend: Pick<Backend, "get">,
  clusterId: bigint,
): string[] | undefined {
  const value = backend.get("cluster", CLUSTER_ANCESTRY);
  const isOwn = parseJsonObject(value?.toString() ?? "")?.["clusterId"] === formatId(clusterId);
  return isOwn ? ancestorsIn(value) : undefined;
}

/**
 * Stores the cluster's ancestors, nearest first. An ancestor whose incarnation ID is unknown, such
 * as an etcd cluster, is left out.
 */
export function writeAncestors(
  backend: Pick<Backend, "put">,
  clusterId: bigint,
  ancestors: readonly (string | undefined)[],
): void {
  const known = ancestors.filter((id) => /^[0-9a-f]{1,16}$/.test(id ?? ""));
  const record = {
    clusterId: formatId(clusterId),
    ancestors: [...new Set(known)].slice(0, ANCESTORS_MAX),
  };
  backend.put("cluster", CLUSTER_ANCESTRY, Buffer.from(JSON.stringify(record)));
}
