/** Fetches a member's status with the gRPC call Maintenance.Status. */
import { type Client, connect, type StatusResponse } from "#client";

const ANSWER_MS_MAX = 800;

/** Sends sequential Status requests to one member, reusing the connection. */
export class StatusClient {
  readonly #endpoint: string;
  #client: Client | undefined;

  constructor(port: number) {
    this.#endpoint = `http://127.0.0.1:${port}`;
  }

  /** Fetches the member's status. Returns undefined if the member does not respond in time. */
  async ask(): Promise<StatusResponse | undefined> {
    this.#client ??= connect({ endpoints: [this.#endpoint], timeoutMs: ANSWER_MS_MAX });
    try {
      return await this.#client.at(this.#endpoint).status();
    } catch {
      // Drop the client, so that the next request reconnects without a backoff delay. The failure
      // appears on the screen as "no response".
      this.close();
      return undefined;
    }
  }

  close(): void {
    this.#client?.close();
    this.#client = undefined;
  }
}
