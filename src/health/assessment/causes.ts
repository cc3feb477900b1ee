/**
 * Works out which health findings are only symptoms of other findings. The runbook declares, for
 * each type of finding, which other findings it can explain or replace.
 */
import { stringsOf } from "#base";
import { type Finding, KINDS, relationsOf } from "#runbook";
import type { Host } from "./hosts.ts";

/**
 * Shown during a fork in place of the usual advice for a lost quorum, which would discard one
 * side's writes.
 */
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
 * Sorts likely root causes first, in the order of KINDS. Ties go to the host that the most findings
 * blame (such as the one host with a wrong clock), then to the highest revision.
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

/**
 * Sets `causedBy` on each symptom to its root cause, and drops findings that another finding
 * replaces. Keeps the order of `all`.
 */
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
