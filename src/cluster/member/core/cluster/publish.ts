/**
 * Publishes a member's name and client URLs through Raft, retrying until the entry is applied.
 * Tools that start etcd wait for the final log line, so it is printed at every start.
 */
import { formatId } from "#datadir";
import { type EtcdError, errors } from "#errors";
import { type Logger, sleep, type Timers } from "#io";
import type { MemberAttributes } from "#wire";
import type { Proposer } from "../replication/proposer.ts";

export interface PublishOptions {
  readonly id: bigint;
  readonly clusterId: bigint;
  readonly attributes: MemberAttributes;
  /** Hash of this member's --initial-cluster-token, which the cluster records. */
  readonly tokenId: string | undefined;
  readonly proposer: Pick<Proposer, "propose">;
  readonly snapshots: { readonly isArriving: boolean };
  readonly timers: Timers;
  readonly logger: Logger;
}

const RETRY_MS = 100;

/** Publishes the member's attributes. Resolves to false if it stops first. Never rejects. */
export async function publish(options: PublishOptions): Promise<boolean> {
  const { id, clusterId, attributes, tokenId, proposer, snapshots, logger, timers } = options;
  const operation = {
    kind: "memberAttributesSet",
    memberId: id,
    attributes,
    ...(tokenId && { tokenId }),
  } as const;
  for (let isFirst = true; ; isFirst = false) {
    const error = await new Promise<EtcdError | undefined>((resolve) =>
      proposer.propose(operation, { done: () => resolve(undefined), refused: resolve }),
    );
    if (error === undefined) break;
    if (error === errors.Stopped) return false;
    // A timeout is expected while joining: the published entry may reach this member inside a
    // snapshot, so that the proposal never gets a result.
    const isExpected = snapshots.isArriving || (isFirst && error === errors.Timeout);
    if (!isExpected) {
      logger.warn("could not publish this member to the cluster yet", { error: error.message });
    }
    await sleep(timers, RETRY_MS);
  }
  const { name, clientUrls } = attributes;
  logger.info("published local member to cluster through raft", {
    "local-member-id": formatId(id),
    "local-member-attributes": `{Name:${name} ClientURLs:[${clientUrls.join(" ")}]}`,
    "cluster-id": formatId(clusterId),
  });
  return true;
}
