/**
 * Stops a client whose endpoints lead to different clusters. It cannot tell which one is meant: the
 * new cluster after a recovery, but the old cluster after a test restore.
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

  constructor(links: () => readonly Link[]) {
    this.#links = links;
  }

  /** Whether two connected endpoints have reported different cluster IDs. */
  get areMixed(): boolean {
    this.#wereMixed &&= new Set(this.#known().map(({ clusterId }) => clusterId)).size > 1;
    return this.#wereMixed;
  }

  /** Records the cluster ID of a response, and returns whether the response may be used. */
  note(link: Link, clusterId: bigint): boolean {
    if (link.clusterId !== clusterId && link.client !== undefined) {
      link.clusterId = clusterId;
      this.#wereMixed = true;
    }
    return !this.areMixed;
  }

  /**
   * Returns the error for a call while the clusters are mixed. Also asks the endpoints again, since
   * a proxy may lead elsewhere by now, and a member may have been left behind by a recovery.
   */
  refuse(metadata: HeaderList): ClientError {
    const known = this.#known();
    const each = known.map((link) => `${link.endpoint} to ${link.clusterId?.toString(16)}`);
    for (const link of known) this.#ask(link, metadata);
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
        this.note(link, decodeHeaderOf(response as Buffer).clusterId);
      } catch {
        // A malformed response names no cluster. The next call that gets one reports it.
        link.clusterId = undefined;
      }
    };
    const { path, encode } = METHODS.status;
    link.client.unary(path, encode({}), onDone, { metadata, timeoutMs: PROBE_TIMEOUT_MS });
  }
}
