/**
 * Decides whether failed probes are this host's fault. Silence alone proves nothing, because the
 * other host may be off. So a host that reaches nobody asks, through the store, for a second
 * opinion.
 */
import { attempt, FormatError, JsonFields } from "#subnet-store";

/** "too-large": small packets pass, and those of the containers' MTU do not. */
export type ProbeOutcome = "ok" | "lost" | "too-large";

/**
 * Stored under `_meta/probe/` while hosts cross-check a failure. Hosts are identified by their IPv4
 * subnets.
 */
export interface ProbeReport {
  /** This host reaches nobody, and asks these hosts to probe it. */
  readonly asks: readonly string[];
  /** The hosts that asked this host to probe them, and that it cannot reach. */
  readonly failed: readonly string[];
  /** The hosts in `failed` whose own probes do arrive at this host. */
  readonly hears: readonly string[];
  /** Up to two hosts that the reporting host does reach. */
  readonly reaches: readonly string[];
}

export const REPORTS_PREFIX = "_meta/probe/";

/** Undefined if the text is not a report. */
export function parseReport(text: string): ProbeReport | undefined {
  const report = attempt(() => {
    const fields = JsonFields.parse(text, "the report");
    const list = (name: string): string[] =>
      fields.read(name, "a list", (one) => (Array.isArray(one) ? one.map(String) : undefined)) ??
      [];
    return {
      asks: list("asks"),
      failed: list("failed"),
      hears: list("hears"),
      reaches: list("reaches"),
    };
  });
  return report instanceof FormatError ? undefined : report;
}

export interface ProbeAssessment {
  /** The hosts that are known to run, and that this host cannot exchange packets with. */
  readonly witnesses: readonly string[];
  readonly isAtFault: boolean;
}

/**
 * Witnesses are running peers that this host cannot reach. A host that reaches nobody is at fault
 * if a witness reaches a third host, or if there are several witnesses, unless packets pass one way
 * with each: then they may share a fault that this host lacks. With a single witness, either side
 * could be the cause. `heard` are the hosts whose probes arrive here.
 */
export function assessProbes(
  self: string,
  outcomes: ReadonlyMap<string, ProbeOutcome>,
  heard: readonly string[],
  reports: ReadonlyMap<string, ProbeReport>,
): ProbeAssessment {
  if ([...outcomes.values()].includes("ok")) return { witnesses: [], isAtFault: false };
  const witnesses = [...outcomes]
    .filter(
      ([peer, outcome]) => outcome === "too-large" || reports.get(peer)?.failed.includes(self),
    )
    .map(([peer]) => peer);
  const reachesThird = (peer: string): boolean =>
    reports.get(peer)?.reaches.some((other) => other !== self) ?? false;
  const passesOneWay = (peer: string): boolean =>
    outcomes.get(peer) === "lost" &&
    (heard.includes(peer) || (reports.get(peer)?.hears.includes(self) ?? false));
  const isCutOff = witnesses.length > 1 && !witnesses.every(passesOneWay);
  return { witnesses, isAtFault: isCutOff || witnesses.some(reachesThird) };
}
