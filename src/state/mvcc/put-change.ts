import type { Key } from "#base";
import { type EncodedKeyValue, type KeyValue, marshalKeyValue } from "#wire";
import type { Change } from "./types.ts";

/** A put as watchers see it. The record is encoded lazily, since most puts have no watcher. */
export class PutChange implements Change {
  readonly type = "put";
  readonly key: Key;
  readonly sub: number;
  /**
   * The unencoded key-value pair. Dropped once the record is encoded, because its value keeps the
   * whole request buffer in memory.
   */
  #pair: KeyValue | undefined;
  #record: EncodedKeyValue | undefined = undefined;

  constructor(pair: KeyValue, sub: number) {
    this.key = pair.key;
    this.sub = sub;
    this.#pair = pair;
  }

  get record(): EncodedKeyValue {
    if (this.#record === undefined) {
      this.#record = marshalKeyValue(this.#pair as KeyValue);
      this.#pair = undefined;
    }
    return this.#record;
  }
}
