/**
 * Types of the responses from a member's client URL. The client library's response types are
 * assignable to them.
 */
import { type Absence, CLUSTER_REPORT } from "#assessment";
import { parseJsonObject } from "#base";
import { boolean, hexId, type Infer, parseAs } from "#schema";

export interface ListedMember {
  readonly id: bigint;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

export interface Listed {
  readonly clusterId: bigint;
  readonly members: readonly ListedMember[];
}

export type MemberAlarm = Readonly<{ memberId: bigint; alarm: string }>;

export interface MemberStatus {
  readonly header: Readonly<{ clusterId: bigint; memberId: bigint; revision: number }>;
  readonly version: string;
  readonly dbSizeBytes: number;
  readonly dbSizeInUseBytes: number;
  readonly dbSizeQuotaBytes: number;
  readonly leader: bigint;
  readonly raftIndex: number;
  readonly raftTerm: number;
  readonly raftAppliedIndex: number;
  readonly errors: readonly string[];
  readonly isLearner: boolean;
}

/**
 * A cluster report as served to clients. `collector` is the ID of the member that built it.
 * `isRelayed` is set if a host without a member forwarded the request.
 */
const PAGE = CLUSTER_REPORT.extend({
  clusterId: hexId,
  collector: hexId,
  isRelayed: boolean.optional(),
});
export type ClusterReportPage = Infer<typeof PAGE>;

export type Fetched =
  | { readonly clusterReport: ClusterReportPage; readonly text: string }
  | { readonly clusterReport?: undefined; readonly absence: Absence; readonly error?: Error };

export function parseClusterReport(url: string, text: string): Fetched {
  const clusterReport = parseAs(PAGE, text);
  if (clusterReport !== undefined) return { clusterReport, text };
  if (text.startsWith("404")) {
    return { absence: { kind: "old", text: "etcd" } };
  }
  const why =
    parseJsonObject(text)?.["needs"] === "user"
      ? "needs credentials"
      : `responds with ${JSON.stringify(text.trim().slice(0, 200))}`;
  return { absence: { kind: "unreadable", text: `${url} ${why}` } };
}
