/**
 * Tells a member from a clone of it: a copied volume or machine that runs beside the original.
 *
 * Every process sends a random id in its requests and responses. The member is the process that
 * responds at its peer URL. A clone must be refused before its first message, because its higher
 * boot epoch (start counter) would make the original's disk look rolled back.
 */
import { scaledTimeoutMs } from "#base";
import { formatId } from "#datadir";
import type { HttpHeaders } from "#io";
import type { Context } from "./context.ts";
import { fetchHeaders } from "./fetch.ts";
import { HEADER } from "./versions.ts";

const PROBE_MS = 500;

/**
 * Whether a request came from the real member or a clone. `unsure` means that the member's URL did
 * not respond, although a stream from it is still open.
 */
export type ProcessVerdict = "member" | "duplicate" | "unsure";

export interface ProcessCheckOptions {
  readonly id: bigint;
  readonly urls: () => readonly string[];
  /** Whether a stream that this process dialed to one of the member's URLs is open. */
  readonly isActive: () => boolean;
}

/** Checks that requests under one peer's ID come from that member, and not from a clone. */
export class ProcessCheck {
  readonly #context: Context;
  readonly #options: ProcessCheckOptions;
  #admitted: string | undefined;
  /** The pending probe of the member's URL, shared by concurrent requests of one process. */
  #probe: { readonly process: string; readonly verdict: Promise<ProcessVerdict> } | undefined;

  constructor(context: Context, options: ProcessCheckOptions) {
    this.#context = context;
    this.#options = options;
  }

  /**
   * Records the process ID in the response to a stream that we dialed. The process that responds at
   * the member's URL is the real member.
   */
  responded(headers: HttpHeaders): void {
    this.#admitted = headers[HEADER.process];
  }

  /**
   * Checks whether a request's sender is the real member or a clone. Returns undefined if no check
   * is needed: the process is already verified, or sends no process ID, like etcd.
   */
  verify(headers: HttpHeaders): Promise<ProcessVerdict> | undefined {
    const process = headers[HEADER.process];
    if (process === undefined || process === this.#admitted) return undefined;
    if (this.#probe?.process !== process) {
      const verdict = this.#decide(process, headers).finally(() => {
        if (this.#probe?.verdict === verdict) this.#probe = undefined;
      });
      this.#probe = { process, verdict };
    }
    return this.#probe.verdict;
  }

  async #decide(process: string, sender: HttpHeaders): Promise<ProcessVerdict> {
    const { id, urls, isActive } = this.#options;
    const { http, electionTimeoutMs } = this.#context;
    const options = { http, timeoutMs: scaledTimeoutMs(PROBE_MS, electionTimeoutMs) };
    const outcomes = await Promise.allSettled(urls().map((url) => fetchHeaders(options, url)));
    const responses = outcomes.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
    const processes = responses
      .filter((headers) => headers[HEADER.memberId] === formatId(id))
      .filter((headers) => isSameCluster(headers, sender))
      .map((headers) => headers[HEADER.process]);
    if (!processes.includes(process) && process !== this.#admitted) {
      if (processes.length > 0) return "duplicate";
      if (responses.length === 0 && isActive()) return "unsure";
    }
    this.#admitted = process;
    return "member";
  }
}

/**
 * Whether two sets of headers have the same cluster ID and incarnation ID. A missing incarnation
 * ID, as from a member without data, matches any ID.
 */
function isSameCluster(one: HttpHeaders, other: HttpHeaders): boolean {
  const [ours, theirs] = [one[HEADER.incarnation], other[HEADER.incarnation]];
  const isSameIncarnation = ours === undefined || theirs === undefined || ours === theirs;
  return isSameIncarnation && one[HEADER.clusterId] === other[HEADER.clusterId];
}
