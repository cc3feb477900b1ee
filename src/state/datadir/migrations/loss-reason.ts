/** Releases up to 0.2.0 stored only a description of why a member is quarantined. */

/** Infers the reason from the description. */
export function inferLossReason(evidence: string): "empty" | "diverged" | "rolled-back" {
  if (evidence === "its data directory was empty") return "empty";
  return evidence.startsWith("log diverges") ? "diverged" : "rolled-back";
}
