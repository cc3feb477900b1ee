/** State shared by all clients of a run: endpoints, the latest known revision and the recorder. */
import type { Prng } from "#base";
import type { Endpoint, World } from "./endpoint.ts";
import { type Outcome, Recorder, type Request } from "./history.ts";
import type { Profile } from "./profiles.ts";

export const LEASE_TTL_MAX_SECONDS = 6;

export class ClientSide {
  readonly world: World;
  readonly profile: Profile;
  readonly recorder: Recorder;
  readonly prng: Prng;
  /** The highest revision seen in any response. */
  known = 1;
  isOver = false;
  answered = 0;
  /** Calls that were refused, or not answered. */
  refusals = 0;
  #values = 0;
  #leases = 0;

  constructor(world: World, profile: Profile, prng: Prng) {
    this.world = world;
    this.profile = profile;
    this.prng = prng;
    this.recorder = new Recorder(() => world.nowMs());
  }

  /** A unique value, which identifies its writer. Only a retry writes the same value again. */
  newValue(client: string): string {
    this.#values += 1;
    return `${client}-${this.#values}${this.profile.valuePadding ?? ""}`;
  }

  newLease(): { lease: string; ttlSeconds: number } {
    this.#leases += 1;
    const ttlSeconds = 2 + this.prng.below(LEASE_TTL_MAX_SECONDS - 1);
    return { lease: String(1_000 + this.#leases), ttlSeconds };
  }

  pick(client: string): Endpoint | undefined {
    const endpoints = this.world.endpoints(client);
    return endpoints.length === 0 ? undefined : this.prng.pick(endpoints);
  }

  rest(maxMs = this.profile.restMaxMs): Promise<void> {
    return this.world.sleep(1 + this.prng.below(maxMs));
  }

  /** One attempt at a random member. Returns undefined if no member is available. */
  async ask(client: string, request: Request): Promise<Outcome | undefined> {
    const endpoint = this.pick(client);
    if (endpoint === undefined) return undefined;
    const call = this.recorder.call(client, endpoint.name, request);
    const outcome = await endpoint.call(request, this.profile.timeoutMs, client);
    this.recorder.returned(call, outcome);
    if (outcome.kind === "ok") {
      this.known = Math.max(this.known, outcome.response.revision);
      this.answered += 1;
    } else {
      this.refusals += 1;
    }
    return outcome;
  }
}
