/**
 * Serves GET /health/details, which describes a member's state and its past repairs. The commands
 * `health` and `ctl repair log` read it.
 */
import { type Finding, parseFindings } from "#runbook";
import { formatDigest } from "#integrity";
import type { Member } from "#member";
import type { Audience } from "./audience.ts";

/**
 * An unauthenticated caller sees only what response headers, /version, /metrics and /readyz show.
 * As over gRPC, the member list requires a user. Store hashes, quotas and repair events (which may
 * quote hashes and keys) require root. `needs` names the privilege that would show more. For
 * compatibility, the JSON keeps its older field names: `findings` for the faults, and `warnings`
 * for the other findings.
 */
export function detailsOf(
  member: Member,
  audience: Audience,
  hostFindings: (isRoot: boolean) => readonly Finding[] = () => [],
): object {
  const open = {
    memberId: member.id.toString(16),
    name: member.name,
    clusterId: member.clusterId.toString(16),
    incarnation: member.incarnation ?? null,
    keys: member.keyCount,
    revision: member.currentRevision,
    isQuarantined: member.isQuarantined,
  };
  const faults = member.faults();
  // `parseFindings` strips the peer addresses, which an unauthenticated caller must not see.
  if (audience === "stranger") return { ...open, findings: parseFindings(faults), needs: "user" };
  const members = member.members().map((row) => {
    return { ...row, id: row.id.toString(16), zone: member.negotiation.releaseOf(row.id)?.zone };
  });
  const findings = [...hostFindings(audience === "root"), ...member.findings(audience === "root")];
  const forUsers = { ...open, members, findings: faults, warnings: findings };
  if (audience === "user") return { ...forUsers, needs: "root" };
  const { stateDigest: digest } = member;
  return {
    ...forUsers,
    digest: digest === undefined ? null : { index: digest.index, value: formatDigest(digest) },
    log: member.repairEvents,
  };
}
