import type { EtcdError } from "#errors";
import type { AlarmMember, AlarmRequest } from "#wire";

/** The cluster's alarms. Only committed entries change them. */
export interface AlarmSet {
  /**
   * Applies GET, ACTIVATE or DEACTIVATE (MA-01). Returns the alarms for the response, or an error,
   * without any effect, for an unknown action or type (DV-01) or a full set.
   */
  apply(request: AlarmRequest): AlarmMember[] | EtcdError;
  /** All alarms, sorted by type and member ID. */
  list(): readonly AlarmMember[];
  /**
   * Whether a cluster-wide NOSPACE alarm is set, which rejects requests that need space (MA-02).
   */
  readonly isCapped: boolean;
  /** Whether a cluster-wide CORRUPT alarm is set, which rejects almost all requests (MA-02). */
  readonly isCorrupt: boolean;
  /** IDs of the members with a member-scoped CORRUPT alarm, in ascending order. */
  readonly scoped: readonly bigint[];
}
