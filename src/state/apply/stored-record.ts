/**
 * Stores a cluster-wide text value, such as the fleet record, in one row of the `cluster` table.
 * RECORDS in #wire defines each such record's key, and how an update is applied to it.
 */
import type { Backend } from "#backend";
import type { StoredFeature } from "#feature";
import { type RecordName, RECORDS } from "#wire";

export class StoredRecord {
  /** The record's content. Undefined if the record was never written. */
  text: string | undefined;
  readonly #backend: Backend;
  readonly #name: RecordName;

  constructor(backend: Backend, name: RecordName) {
    this.#backend = backend;
    this.#name = name;
    this.text = backend.get("cluster", RECORDS[name].key)?.toString();
  }

  apply(sent: string | undefined): void {
    const { key, write } = RECORDS[this.#name];
    const text = sent === undefined ? undefined : write(sent, this.text);
    if (text === undefined) return;
    this.#backend.put("cluster", key, Buffer.from(text));
    this.text = text;
  }
}

export function recordFeature(name: RecordName): StoredFeature<StoredRecord, never, never> {
  const record = RECORDS[name];
  return {
    entries: "none",
    holdsData: () => false,
    isRestored: (table, key) => record.isRestored && table === "cluster" && key.equals(record.key),
    afterRestore: "nothing",
    beforeExport: "nothing",
    afterEtcd: "nothing",
    downgrade: "compatible",
  };
}
