/** Links each symptom to its cause, by what the rows of the runbook say that they explain. */
import { stringsOf } from "#base";
import { type Finding, KINDS, relationsOf } from "#runbook";
import type { Host } from "./hosts.ts";

/** In place of the usual recovery from a lost quorum, which would discard one side's writes. */
const SEE_FORK = "follow the finding about the hosts whose data differs";

/** The names of the hosts that a finding is about. */
function subjectsOf({ member, parameters = {} }: Finding): string[] {
  return stringsOf([member, parameters["peer"], parameters["hosts"]].flat());
}

const kindOf = (finding: Finding) => relationsOf(finding).kind ?? "fault";

function replaces(cause: Finding, other: Finding): boolean {
  const { replaces: kinds = [], step = Number.POSITIVE_INFINITY } = relationsOf(cause);
  return kinds.includes(kindOf(other)) || step < (relationsOf(other).step ?? 0);
}

function explains(cause: Finding, symptom: Finding): boolean {
  const { explains: kinds = [], isClusterWide = false } = relationsOf(cause);
  if (!kinds.includes(kindOf(symptom))) return false;
  const [own, theirs] = [subjectsOf(cause), subjectsOf(symptom)];
  return isClusterWide || theirs.length === 0 || theirs.some((name) => own.includes(name));
}

/**
 * Deeper kinds come first. Within a kind: the host that most others point at, as with one wrong
 * clock, and then the one with the most data.
 */
function deepestFirst(findings: readonly Finding[], hosts: readonly Host[]): Finding[] {
  const blame = ({ state, member }: Finding): number =>
    findings.filter(
      (other) => other.state === state && other.parameters?.["peer"] === (member ?? ""),
    ).length;
  const revision = ({ member }: Finding): number =>
    hosts.find(({ name }) => name === member)?.report?.member?.status?.revision ?? 0;
  return findings.toSorted(
    (a, b) =>
      KINDS.indexOf(kindOf(a)) - KINDS.indexOf(kindOf(b)) ||
      blame(b) - blame(a) ||
      revision(b) - revision(a) ||
      (a.member ?? "").localeCompare(b.member ?? ""),
  );
}

/** Keeps the order of `all`. A symptom of a symptom is linked to the first cause. */
export function withCauses(all: readonly Finding[], hosts: readonly Host[]): Finding[] {
  const ordered = deepestFirst(all, hosts);
  const roots = new Map<Finding, Finding>();
  for (const [at, finding] of ordered.entries()) {
    const cause = ordered
      .slice(0, at)
      .find((one) => replaces(one, finding) || explains(one, finding));
    if (cause !== undefined) roots.set(finding, roots.get(cause) ?? cause);
  }
  const isOutageOfFork = (finding: Finding): boolean =>
    kindOf(finding) === "outage" && relationsOf(roots.get(finding) ?? finding).isSplit === true;
  const kept = all.filter(
    (finding) => isOutageOfFork(finding) || !all.some((other) => replaces(other, finding)),
  );
  return kept.map((finding) => {
    const { causedBy: _, ...own } = finding;
    const causedBy = kept.findIndex((one) => one === roots.get(finding));
    if (causedBy < 0) return own;
    return { ...own, ...(isOutageOfFork(finding) && { action: SEE_FORK }), causedBy };
  });
}
