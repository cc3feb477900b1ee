/** A client that raises the NOSPACE alarm and disarms it soon after. */
import type { ClientSide } from "./client-side.ts";

const REST_MAX_MS = 6_000;
const RAISED_MAX_MS = 300;
/** Disarms at the end of the run, in case an activation of unknown outcome is applied late. */
const LAST_LOOKS = 4;

export class Operator {
  readonly #side: ClientSide;

  constructor(side: ClientSide) {
    this.#side = side;
  }

  /** Keeps running after the other traffic has stopped, until the alarm is disarmed. */
  async run(): Promise<void> {
    const side = this.#side;
    while (!side.isOver) {
      await side.rest(REST_MAX_MS);
      if (side.isOver) break;
      await side.ask("operator", { kind: "alarm", isRaised: true });
      await this.#disarm();
    }
    for (let left = LAST_LOOKS; left > 0; left -= 1) {
      await side.rest(REST_MAX_MS);
      await this.#disarm();
    }
  }

  async #disarm(): Promise<void> {
    const side = this.#side;
    do await side.rest(RAISED_MAX_MS);
    while ((await side.ask("operator", { kind: "alarm", isRaised: false }))?.kind !== "ok");
  }
}
