/** Counts the calls that members of a simulated cluster forward, and follows where they go. */
import type { ServerCall } from "#grpc";
import type { PeerInfo } from "#io";
import type { ClusterNode } from "./node.ts";

export class ForwardedCalls {
  /** As they arrive at the serving members. */
  readonly counts = { forwardedCalls: 0, forwardedWatches: 0, forwardedRenewals: 0 };
  readonly #followed = new Set<{ address: string; run: (node: ClusterNode) => void }>();

  arrived(node: ClusterNode, { path, peer }: ServerCall): void {
    if (path.endsWith("/Watch")) this.counts.forwardedWatches += 1;
    else if (path.endsWith("/LeaseKeepAlive")) this.counts.forwardedRenewals += 1;
    else this.counts.forwardedCalls += 1;
    for (const { address, run } of this.#followed) if (address === peer.address) run(node);
  }

  /** Calls `run` with each member that a client's call reaches, until the result is called. */
  follow({ address }: PeerInfo, run: (server: ClusterNode) => void): () => void {
    const follower = { address, run };
    this.#followed.add(follower);
    return () => void this.#followed.delete(follower);
  }

  /**
   * Calls `run` if the member that a client has dialed, or one that serves it, has applied an entry
   * wrongly and does not know it yet. Returns a function that ends this.
   */
  onUntrusted(peer: PeerInfo, dialed: ClusterNode, run: () => void): () => void {
    const forgets: (() => void)[] = [];
    const follow = (node: ClusterNode): void => {
      if (node.mayLie) run();
      else forgets.push(node.onStrike(run));
    };
    forgets.push(this.follow(peer, follow));
    follow(dialed);
    return () => {
      for (const forget of forgets) forget();
    };
  }
}
