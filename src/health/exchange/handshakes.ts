/** The findings about a host that runs, and whose certificate shows why it cannot be reached. */
import { diagnose, type Finding } from "#runbook";
import type { ExchangeOutcome } from "./exchange.ts";

const DAY_SECONDS = 86_400;

/** `peer` has asked the host `name` for its report. */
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
