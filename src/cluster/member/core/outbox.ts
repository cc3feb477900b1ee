/**
 * Filters this member's outgoing Raft messages. Also attaches the member's state digest, which
 * integrity/ uses to detect divergence.
 */
import { type Message, withEntryDigest } from "#wire";
import { FeatureFence } from "./cluster/feature-fence.ts";
import { ENTRY_WITH_DIGEST_BYTES_MAX } from "./common/limits.ts";
import type { Core } from "./core.ts";
import type { LeaderChoice } from "./feature.ts";
import { isAnswerToLeader, type Outbox } from "./replication/ready-loop.ts";

export function openOutbox(core: Core, choice: Pick<LeaderChoice, "disconnected">): Outbox {
  const { network, repair, consistency, snapshots } = core;
  const fence = new FeatureFence(core);
  return {
    send(message: Message): void {
      if (!fence.allows(message) || !repair.sends(message)) return;
      if (isAnswerToLeader(message.type)) {
        message.digest = consistency.report(message.type);
        message.disconnected = choice.disconnected;
      }
      network.send(message);
    },
    sendSnapshot(message: Message): void {
      if (fence.allows(message)) snapshots.send(message);
    },
    flush: () => network.flush(),
    addDigest(batch: Buffer[]): void {
      const last = batch[batch.length - 1] as Buffer;
      if (last.length > ENTRY_WITH_DIGEST_BYTES_MAX) return;
      const digest = consistency.entryDigest();
      if (digest !== undefined) batch[batch.length - 1] = withEntryDigest(last, digest);
    },
  };
}
