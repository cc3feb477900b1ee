/**
 * A new fleet begins with one voter, whose host may die or have been cloned while it was empty. So
 * it holds its clients until a majority of the hosts that created it are voters.
 */
import { readRecord } from "#fleet/record";
import { quorumSize } from "#quorum";
import type { Flags } from "../config/flag-table.ts";

interface FirstMember {
  readonly currentRevision: number;
  readonly incarnation: string | undefined;
  readonly auth: { readonly store: { readonly revision: number } };
  readonly fleet: { record(): string | undefined };
  members(): readonly { readonly isLearner: boolean }[];
}

/** Why the member must not serve clients yet. Always undefined once it has stored anything. */
export function reasonToHold(
  member: FirstMember,
  flags: Pick<Flags, "bootstrap-expect" | "size">,
): string | undefined {
  if (member.currentRevision > 1 || member.auth.store.revision > 1) return undefined;
  const size = readRecord(member.fleet.record(), member.incarnation ?? "").size || flags.size;
  const wanted = quorumSize(Math.min(flags["bootstrap-expect"], size));
  const voters = member.members().filter(({ isLearner }) => !isLearner).length;
  if (wanted === 1 || voters >= wanted) return undefined;
  return (
    `the new fleet serves no clients until it has ${wanted} voters; start the other hosts of ` +
    "--join, or restart this one with a lower --bootstrap-expect"
  );
}
