/** Fetches a member's status with the gRPC call Maintenance.Status. */
import { type Client, connect } from "#client";

export interface MemberStatus {
  readonly id: bigint;
  /** The leader's ID, or 0n if none is known. */
  readonly leader: bigint;
  readonly term: number;
  readonly revision: number;
  readonly applied: number;
  readonly isLearner: boolean;
}

const ANSWER_MS_MAX = 800;

/** Sends sequential Status requests to one member, reusing the connection. */
export class StatusClient {
  readonly #endpoint: string;
  #client: Client | undefined;

  constructor(port: number) {
    this.#endpoint = `http://127.0.0.1:${port}`;
  }

  /** Undefined if the member does not respond in time. */
  async ask(): Promise<MemberStatus | undefined> {
    this.#client ??= connect({ endpoints: [this.#endpoint], timeoutMs: ANSWER_MS_MAX });
    try {
      const status = await this.#client.at(this.#endpoint).status();
      const { header, leader, raftTerm: term, raftAppliedIndex: applied, isLearner } = status;
      return { id: header.memberId, leader, term, revision: header.revision, applied, isLearner };
    } catch {
      // The screen shows "no response". A new client connects without the old one's backoff.
      this.close();
      return undefined;
    }
  }

  close(): void {
    this.#client?.close();
    this.#client = undefined;
  }
}
