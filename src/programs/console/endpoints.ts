/** The endpoints that the user gave, and those of the other members, for when the former fail. */
import { isTlsUrl } from "#base";
import type { Client } from "#client";
import type { MemberPoll } from "#verdict";

export class KnownEndpoints {
  readonly #given: readonly string[];
  #learned: readonly string[] = [];

  constructor(given: readonly string[]) {
    this.#given = given;
  }

  /**
   * Adds the URLs at which voters have responded as themselves, and forgets removed members.
   * `responders` has the member ID that responded at each URL. Credentials that the user sends only
   * over TLS must stay there, so a plain URL is added only beside another.
   */
  learn(polls: readonly MemberPoll[], responders: ReadonlyMap<string, bigint>): void {
    // A single member has no other to turn to. Its URL is often localhost, which behind a tunnel
    // can be another cluster, whose member has the same ID if both have the default settings.
    const members = polls.length > 1 ? polls : [];
    const needsTls = this.#given.every(isTlsUrl);
    this.#learned = members.flatMap(({ member: { id, isLearner, clientUrls }, status }) =>
      clientUrls.filter((url) => {
        if (isLearner || (needsTls && !isTlsUrl(url))) return false;
        if (!responders.has(url)) return this.#learned.includes(url);
        return status !== undefined && responders.get(url) === id;
      }),
    );
  }

  applyTo(client: Client): void {
    const all = [...new Set([...this.#given, ...this.#learned])];
    if (all.join() !== client.endpoints.join()) client.setEndpoints(all);
  }
}
