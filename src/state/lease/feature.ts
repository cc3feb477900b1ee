/**
 * Applies and audits the log entries that grant, revoke and checkpoint leases, and defines what
 * happens to leases in a restore or export.
 */
import { assert, type Sliced } from "#base";
import { type EtcdError, errors } from "#errors";
import { type EntryContext, idText, type StoredFeature } from "#feature";
import type { OperationOf } from "#wire";
import type { LeaseTable } from "./types.ts";

type LeaseOperation = OperationOf<"leaseGrant" | "leaseRevoke" | "leaseCheckpoint">;

export type LeaseResult =
  | { kind: "leaseGrant"; id: bigint; ttlSeconds: number; revision: number }
  | { kind: "leaseRevoke"; revision: number }
  | { kind: "leaseCheckpoint" };

const LEASE_BYTES = 64;

export const LEASE_FEATURE: StoredFeature<LeaseTable, LeaseOperation, LeaseResult> = {
  entries: {
    kinds: ["leaseGrant", "leaseRevoke", "leaseCheckpoint"],
    apply(leases, operation, entry) {
      if (operation.kind === "leaseGrant") return grant(leases, operation, entry);
      if (operation.kind === "leaseRevoke") return revoke(leases, operation.leaseRevoke.id, entry);
      leases.checkpoint(operation.checkpoints);
      return { kind: "leaseCheckpoint" };
    },
    cost: ({ kind }) => (kind === "leaseGrant" ? LEASE_BYTES : 0),
    audit(operation, _result, deletedKeys) {
      if (operation.kind === "leaseCheckpoint") return undefined;
      if (operation.kind === "leaseRevoke") {
        return {
          operation: "LeaseRevoke",
          lease: idText(operation.leaseRevoke.id),
          ...deletedKeys,
        };
      }
      const { id, ttlSeconds } = operation.leaseGrant;
      return { operation: "LeaseGrant", lease: idText(id), ttl: ttlSeconds };
    },
    isKnownTo: () => true,
  },
  holdsData: (leases) => leases.size > 0,
  isRestored: (table) => table === "lease",
  afterRestore: "nothing",
  beforeExport: "nothing",
  afterEtcd: "nothing",
  downgrade: "compatible",
};

function grant(
  leases: LeaseTable,
  { leaseGrant: { id, ttlSeconds } }: OperationOf<"leaseGrant">,
  { alarms, store }: EntryContext,
): LeaseResult | EtcdError {
  if (alarms.isCorrupt) return errors.Corrupt;
  if (alarms.isCapped) return errors.NoSpace;
  const refusal = leases.grant(id, ttlSeconds);
  if (refusal !== undefined) return refusal;
  const revision = store.currentRevision;
  return { kind: "leaseGrant", id, ttlSeconds: leases.grantedTtlSeconds(id), revision };
}

function* revoke(
  leases: LeaseTable,
  id: bigint,
  { caller, authorizer, alarms, budget, store, begin, publish }: EntryContext,
): Sliced<LeaseResult | EtcdError> {
  if (alarms.isCorrupt) return errors.Corrupt;
  const denial = authorizer.checkLease(caller, "write", id);
  if (denial !== undefined) return denial;
  if (!leases.startRevoke(id)) return errors.LeaseNotFound;
  const tx = begin();
  yield* tx.deleteLeased(id, budget);
  assert(store.leasedKeys(id, 0)?.length === 0, "apply: a key must not outlive its lease");
  leases.finishRevoke(id);
  publish(tx);
  return { kind: "leaseRevoke", revision: store.currentRevision };
}
