/** Detects that a cluster was wiped or restored since a client last saw it. */
import { Code } from "#errors";
import { ClientError, isRefusal, shareAcrossCopies } from "./error.ts";
import type { ResponseHeader } from "./types.ts";

/** Which value's change revealed a wipe or restore. Only Holdfast reports an incarnation ID. */
export type ClusterResetReason = "incarnation" | "cluster-id" | "revision";

/**
 * The cluster was wiped or restored: revisions, leases and keys seen earlier mean nothing now. Read
 * the keys again, and watch from the revision of that read.
 */
export class ClusterResetError extends ClientError {
  /** How the client detected the reset. */
  readonly reason: ClusterResetReason;

  /** Creates the error. `evidence` describes what changed, and ends the message. */
  constructor(reason: ClusterResetReason, evidence: string) {
    super(Code.FAILED_PRECONDITION, `the cluster was wiped or restored: ${evidence}`);
    this.reason = reason;
  }
}

shareAcrossCopies(ClusterResetError, "ClusterResetError");

export function isRevisionGone(error: unknown): boolean {
  if (error instanceof ClusterResetError) return true;
  return isRefusal(error, "Compacted") || isRefusal(error, "FutureRev");
}

/** Compares responses with the cluster ID, incarnation ID and highest revision seen so far. */
export class ResetDetector {
  incarnation: string | undefined;
  revision = 0;
  #clusterId: bigint | undefined = undefined;

  constructor(incarnation?: string) {
    this.incarnation = incarnation;
  }

  advance(revision: number): void {
    if (revision > this.revision) this.revision = revision;
  }

  /** Records a response's cluster and incarnation IDs. Returns an error if either has changed. */
  checkIdentity(
    { clusterId }: ResponseHeader,
    incarnation: string | undefined,
  ): ClusterResetError | undefined {
    this.incarnation ??= incarnation;
    this.#clusterId ??= clusterId;
    if (incarnation !== undefined && incarnation !== this.incarnation) {
      const evidence = `its incarnation changed from ${this.incarnation} to ${incarnation}`;
      return new ClusterResetError("incarnation", evidence);
    }
    if (clusterId === this.#clusterId) return undefined;
    const ids = `from ${this.#clusterId.toString(16)} to ${clusterId.toString(16)}`;
    return new ClusterResetError("cluster-id", `its ID changed ${ids}`);
  }

  /**
   * Detects a wipe or restore from a revision that went backwards. Use it only for linearizable
   * reads, because other reads can come from a lagging member.
   */
  checkRevision(
    { revision }: ResponseHeader,
    seenBefore = this.revision,
  ): ClusterResetError | undefined {
    if (revision >= seenBefore) return undefined;
    const evidence = `its revision went back from ${seenBefore} to ${revision}`;
    return new ClusterResetError("revision", evidence);
  }
}
