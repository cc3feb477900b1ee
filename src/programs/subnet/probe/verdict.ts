/**
 * Decides whether failed probes are this host's fault. A missing reply proves nothing, because the
 * other host may be off. A host that reaches no one therefore asks other hosts, through the store,
 * to probe it and report the result.
 */
import { attempt, FormatError, JsonFields } from "#subnet-store";

/** A probe's result. "too-large": small packets arrive, but those of the containers' MTU do not. */
export type ProbeOutcome = "ok" | "lost" | "too-large";

/**
 * A host's probe results. It stores them under `_meta/probe/` while it or another host is
 * diagnosing a failure. Hosts are identified by their IPv4 subnets.
 */
export interface ProbeReport {
  /** The hosts that the reporting host asks to probe it, because it cannot reach any host. */
  readonly asks: readonly string[];
  /** The hosts that asked this host to probe them, and that it cannot reach. */
  readonly failed: readonly string[];
  /** The hosts in `failed` whose own probes do arrive at this host. */
  readonly hears: readonly string[];
  /** Up to two hosts that the reporting host does reach. */
  readonly reaches: readonly string[];
}

export const REPORTS_PREFIX = "_meta/probe/";

/** Parses a probe report. Undefined if the text is not a valid one. */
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
 * Decides whether this host is at fault. A witness is a peer that is known to be running, but that
 * this host cannot reach. `heard` lists the hosts whose probes arrive here.
 *
 * A host that reaches no one is at fault if a witness reaches a third host. It is also at fault if
 * there are several witnesses, unless packets pass in one direction with each of them, in which
 * case the witnesses may share a fault. Otherwise, with a single witness, either side could be the
 * cause.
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
