/**
 * Holds back the blame on the network until it has lasted. Members notice at different times that a
 * peer has stopped or resumed, which for a moment looks like a broken link or a firewall.
 */
import type { Assessment } from "#verdict";

const CONFIRMED_MS = 3_000;
const BLAMES_NETWORK = new Set(["partition", "peer-disconnected", "endpoint-unreachable"]);
const UNEXPLAINED = {
  problem: "a connection is missing, and the cause is not known yet",
  action: "wait a few seconds: a member that has just stopped or resumed looks like this",
};

export class LinkBlame {
  /** Since when each suspicion has been in every poll. */
  #sinceMs = new Map<string, number>();

  /** `atMs` is the time at which the poll began. */
  temper(assessment: Assessment, atMs: number): Assessment {
    const earlier = this.#sinceMs;
    this.#sinceMs = new Map();
    const isConfirmed = (...suspicion: unknown[]): boolean => {
      const id = JSON.stringify(suspicion);
      const sinceMs = earlier.get(id) ?? atMs;
      this.#sinceMs.set(id, sinceMs);
      return atMs - sinceMs >= CONFIRMED_MS;
    };
    return {
      ...assessment,
      brokenLinks: assessment.brokenLinks.filter((link) => isConfirmed(link)),
      findings: assessment.findings.map((finding) =>
        !BLAMES_NETWORK.has(finding.state) || isConfirmed(finding.state, finding.member)
          ? finding
          : { ...finding, ...UNEXPLAINED },
      ),
    };
  }
}
