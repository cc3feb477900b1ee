/** Loads the agent's state and decides when to write it. */
import { errorText } from "#base";
import { attempt, FormatError } from "#subnet-store";
import type { HostPorts } from "./ports.ts";
import type { Problems } from "./problems.ts";
import { type Claim, formatState, parseState, type State } from "./state.ts";

/** Other hosts' leases are saved at most this often. This host's own subnets are saved at once. */
const WRITE_MS_MIN = 1_000;

interface Contents {
  readonly claim: Claim | undefined;
  readonly cacheVersion: number;
}

export class StateFile {
  readonly #ports: HostPorts;
  readonly #problems: Problems;
  readonly #path: string;
  #written: Contents = { claim: undefined, cacheVersion: 0 };
  #dueMs = 0;

  constructor(ports: HostPorts, problems: Problems, path: string) {
    this.#ports = ports;
    this.#problems = problems;
    this.#path = path;
  }

  /**
   * Reads the saved state. If the file is damaged or belongs to another network, copies it to a
   * ".rejected" file and returns undefined.
   */
  async load(prefix: string): Promise<State | undefined> {
    const { files, log } = this.#ports;
    const text = await files.read(this.#path);
    if (text === undefined) return undefined;
    const state = attempt(() => parseState(text));
    if (!(state instanceof FormatError) && state.prefix === prefix) return state;
    const reason = state instanceof FormatError ? state.message : `it is for ${state.prefix}`;
    const copy = `${this.#path}.rejected`;
    await files.write(copy, text);
    log.warn(`ignoring ${this.#path}: ${reason}; a copy is in ${copy}`);
    return undefined;
  }

  /**
   * Saves the state if it has changed. A failed write is reported and retried, but is not fatal,
   * since the host can find its subnet without the file.
   */
  async update(now: Contents & { readonly isFinal: boolean }, state: () => State): Promise<void> {
    const { clock, files } = this.#ports;
    const isClaimNew = now.claim !== this.#written.claim;
    if (!isClaimNew && now.cacheVersion === this.#written.cacheVersion) return;
    const isUrgent = now.isFinal || (isClaimNew && !this.#problems.has("state-file"));
    if (!isUrgent && clock.monotonicMs() < this.#dueMs) return;
    this.#dueMs = clock.monotonicMs() + WRITE_MS_MIN;
    try {
      await files.write(this.#path, formatState(state()));
      this.#written = now;
      this.#problems.set("state-file", undefined);
    } catch (error) {
      this.#problems.set("state-file", `cannot write ${this.#path}: ${errorText(error)}`);
    }
  }
}
