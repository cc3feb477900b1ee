/**
 * Changes the feature record with the very entry that begins or ends a feature's use. The leader's
 * next record comes later, and a member that was downgraded in between would serve without the
 * feature, or stop for no reason.
 *
 * The record is not part of the state digest, so members of earlier releases need not do the same.
 * An amended record says so, which makes a leader send them a whole one.
 */
import { parseJsonObject, stringsOf } from "#base";
import { NEGOTIATED_FEATURES, type States } from "./stored-features.ts";

export class FeaturesInUse {
  readonly #stored: States;
  /** The record's text that `#listed` was read from. */
  #text: string | undefined;
  #listed: readonly string[] = [];

  constructor(stored: States) {
    this.#stored = stored;
  }

  /** Call it after an entry of a feature, and after one that may have replaced the record. */
  record(): void {
    const stored = this.#stored;
    for (const { name, isInUse, fence } of NEGOTIATED_FEATURES) {
      const isUsed = isInUse(stored[name]);
      if (!isUsed && fence === "permanent") continue;
      if (isUsed === this.#listedNow().includes(name)) continue;
      const record = parseJsonObject(stored.features.text ?? "");
      const inUse = isUsed ? [...this.#listed, name] : this.#listed.filter((one) => one !== name);
      stored.features.apply(JSON.stringify({ members: {}, ...record, inUse, isAmended: true }));
    }
  }

  #listedNow(): readonly string[] {
    const { text } = this.#stored.features;
    if (text !== this.#text) this.#listed = stringsOf(parseJsonObject(text ?? "")?.["inUse"]);
    this.#text = text;
    return this.#listed;
  }
}
