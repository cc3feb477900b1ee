/** The state that a member reports on /health/details, which it serves even without a leader. */
import { parseJsonObject, stringsOf } from "#base";
import { type Finding, parseFindings } from "#runbook";
import type { Listed, ListedMember } from "./answers.ts";

type Address = Pick<ListedMember, "name" | "peerUrls" | "clientUrls">;

export interface SelfReport extends Listed {
  readonly revision: number;
  /** The zone of each member, by ID. An empty string if the zone is unset or unknown. */
  readonly zones: ReadonlyMap<bigint, string>;
  readonly faults: readonly Finding[];
  /** Unsafe settings and, for root, quotas that are nearly full or exceeded. */
  readonly findings: readonly Finding[];
  /**
   * The privilege that the caller would need to see more of the report. "user" means that no
   * credentials were sent, in which case `members` is empty.
   */
  readonly needs: "user" | "root" | undefined;
  /** Peers with another incarnation ID, which belong to a separately created cluster. */
  readonly foreign: readonly Address[];
}

type Fields = Readonly<Record<string, unknown>>;

/** Parses /health/details. Undefined for etcd, whose responses have no findings. */
export function parseSelfReport(page: string): SelfReport | undefined {
  const { clusterId, revision, members, findings, warnings, needs } = parseJsonObject(page) ?? {};
  if (!isId(clusterId) || typeof revision !== "number") return undefined;
  const rows = rowsOf(members).flatMap(({ id, isLearner, zone, ...row }) =>
    isId(id)
      ? { id: BigInt(`0x${id}`), ...addressOf(row), isLearner: isLearner === true, zone }
      : [],
  );
  return {
    clusterId: BigInt(`0x${clusterId}`),
    revision,
    members: rows.map(({ zone: _, ...member }) => member),
    zones: new Map(rows.map(({ id, zone }) => [id, typeof zone === "string" ? zone : ""])),
    // On the wire, faults are called `findings`, and findings are called `warnings`.
    faults: parseFindings(findings),
    findings: parseFindings(warnings),
    needs: needs === "user" || needs === "root" ? needs : undefined,
    foreign: foreignAddresses(findings),
  };
}

/** Extracts the addresses of other incarnations' members from incarnation conflict findings. */
export function foreignAddresses(faults: unknown): Address[] {
  return rowsOf(faults).flatMap(({ peers }) => rowsOf(peers).map(addressOf));
}

function isId(value: unknown): value is string {
  return typeof value === "string" && /^[0-9a-f]{1,16}$/.test(value);
}

function rowsOf(value: unknown): Fields[] {
  return Array.isArray(value) ? value.filter((row) => typeof row === "object" && row !== null) : [];
}

function addressOf({ name, peerUrls, clientUrls }: Fields): Address {
  return {
    name: typeof name === "string" ? name : "",
    peerUrls: stringsOf(peerUrls),
    clientUrls: stringsOf(clientUrls),
  };
}
