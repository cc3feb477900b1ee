/** Diagnoses failed TLS handshakes between hosts: clock skew, or different cluster secrets. */
import { diagnose, type Finding } from "#runbook";
import type { ExchangeOutcome } from "./exchange.ts";

const DAY_SECONDS = 86_400;

/**
 * Findings for a failed TLS handshake. `outcome` is the result of the request from the host `peer`
 * to the host `name`.
 */
export function handshakeFindings(name: string, peer: string, outcome: ExchangeOutcome): Finding[] {
  const mismatch = outcome.health === undefined ? outcome.mismatch : undefined;
  if (mismatch === undefined) return [];
  if (mismatch.kind === "clock") {
    const skew = `${Math.round(mismatch.seconds / DAY_SECONDS)} days`;
    return [diagnose("clock-skew", { name, peer, skew, isCutOff: true })];
  }
  const difference = { setting: "--cluster-secret-file", groups: [[name], [peer]] };
  const secretIds = [mismatch.theirs, mismatch.ours];
  return [diagnose("settings-differ", { name, ...difference, secretIds, isCutOff: true })];
}
