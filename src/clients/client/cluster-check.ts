/**
 * Keeps a client whose endpoints lead to different clusters from using more than one. It stays with
 * the cluster that it has used while most endpoints belong to that, and otherwise stops. It could
 * not tell which one is meant: the new cluster after a recovery, but the old after a test restore.
 */
import { Code } from "#errors";
import type { HeaderList } from "#http2";
import { decodeHeaderOf } from "#wire";
import { ClientError } from "./error.ts";
import { PROBE_TIMEOUT_MS } from "./limits.ts";
import type { Link } from "./link.ts";
import { METHODS } from "./methods.ts";

export class ClusterCheck {
  readonly #links: () => readonly Link[];
  readonly #asked = new Set<Link>();
  #wereMixed = false;
  /** The cluster of the last response that was used. */
  #usedId: bigint | undefined;

  constructor(links: () => readonly Link[]) {
    this.#links = links;
  }

  /** Whether connected endpoints belong to different clusters, and none of those can be used. */
  get areMixed(): boolean {
    this.#wereMixed &&= new Set(this.#known().map(({ clusterId }) => clusterId)).size > 1;
    return this.#wereMixed && !this.#hasMajority;
  }

  /** Whether calls must avoid this endpoint, because most others belong to another cluster. */
  isStray({ clusterId }: Link): boolean {
    const isOther = clusterId !== undefined && clusterId !== this.#usedId;
    return isOther && this.#wereMixed && this.#hasMajority;
  }

  get #hasMajority(): boolean {
    const agreeing = this.#known().filter(({ clusterId }) => clusterId === this.#usedId);
    return agreeing.length > this.#links().length / 2;
  }

  /** Records the cluster ID of a response, and returns whether the response may be used. */
  note(link: Link, clusterId: bigint): boolean {
    this.#record(link, clusterId);
    if (this.areMixed || this.isStray(link)) return false;
    this.#usedId = clusterId;
    return true;
  }

  #record(link: Link, clusterId: bigint): void {
    if (link.clusterId === clusterId || link.client === undefined) return;
    link.clusterId = clusterId;
    this.#wereMixed = true;
  }

  /**
   * Returns the error for a call while the clusters are mixed. Also asks the endpoints again, since
   * a proxy may lead elsewhere by now, and a member may have been fenced or left behind by a
   * recovery.
   */
  refuse(metadata: HeaderList): ClientError {
    const known = this.#known();
    const each = known.map((link) => `${link.endpoint} to ${link.clusterId?.toString(16)}`);
    for (const link of this.#links()) this.#ask(link, metadata);
    const text =
      `the client's endpoints belong to different clusters (${each.join(", ")}); ` +
      "list only those of one cluster";
    return new ClientError(Code.FAILED_PRECONDITION, text, { isUnprocessed: true });
  }

  #known(): Link[] {
    return this.#links().filter(({ clusterId }) => clusterId !== undefined);
  }

  #ask(link: Link, metadata: HeaderList): void {
    if (this.#asked.has(link) || link.client === undefined) return;
    this.#asked.add(link);
    const onDone = (code: Code, _: string, response: Buffer | undefined): void => {
      this.#asked.delete(link);
      if (code === Code.UNAVAILABLE) link.clusterId = undefined;
      if (code !== Code.OK) return;
      try {
        this.#record(link, decodeHeaderOf(response as Buffer).clusterId);
      } catch {
        // A malformed response names no cluster. The next call that gets one reports it.
        link.clusterId = undefined;
      }
    };
    // Every user may make this call, and unlike Status, a member answers it only if it serves.
    const { path, encode } = METHODS.leaseTimeToLive;
    link.client.unary(path, encode({ id: 0n, keys: false }), onDone, {
      metadata,
      timeoutMs: PROBE_TIMEOUT_MS,
    });
  }
}
