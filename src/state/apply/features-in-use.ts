/**
 * Keeps the replicated list of features in use (the feature record) up to date, by changing it
 * while applying the entry that begins or ends a feature's use. The leader proposes its own update
 * only later. A member that was downgraded in between would otherwise serve without a feature that
 * is in use, or stop because of a feature that is no longer used.
 *
 * The record is not part of the state digest, so etcd members can skip this step. An updated record
 * is marked `isAmended`, which makes the leader replicate a complete record for those members.
 */
import { parseJsonObject, stringsOf } from "#base";
import { NEGOTIATED_FEATURES, type States } from "./stored-features.ts";

export class FeaturesInUse {
  readonly #stored: States;
  /**
   * The feature record's JSON when `#listed` was last parsed from it, to avoid parsing it again.
   */
  #text: string | undefined;
  #listed: readonly string[] = [];

  constructor(stored: States) {
    this.#stored = stored;
  }

  /**
   * Updates the feature record to list the features now in use. Call after applying a feature's
   * entry, or any entry that may have replaced the record.
   */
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
