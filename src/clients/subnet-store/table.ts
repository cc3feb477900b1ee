/** A parsed in-memory copy of a flannel network's keys in etcd, as of one revision. */
import { attempt, FormatError, JsonFields, required } from "./format/json-fields.ts";
import { type SubnetLease, LEASES_PREFIX, parseLease } from "./format/lease.ts";
import type { SubnetEntry, SubnetListing, StoreEvent } from "./store.ts";

export const CONFIG_KEY = "config";
export const EPOCH_KEY = "_meta/epoch";
/**
 * While this key exists, no new subnet is handed out, so that hosts can restore their leases after
 * etcd has lost data. The key is removed when its etcd lease expires.
 */
export const GRACE_KEY = "_meta/grace";

/** A period in which etcd lost no data. A host that notices a data loss starts a new epoch. */
export interface Epoch {
  readonly id: string;
  /**
   * A number that orders epochs. The host that begins an epoch sets it above every generation that
   * the host has seen, or to 0 if it has seen none.
   */
  readonly generation: number;
  /** The cluster's incarnation ID when this epoch began, if the server reports one. */
  readonly incarnation?: string | undefined;
}

export function parseEpoch(fields: JsonFields): Epoch {
  return {
    id: required(fields.string("id"), "id"),
    generation: required(fields.integer("generation"), "generation"),
    incarnation: fields.string("incarnation"),
  };
}

export class SubnetTable {
  revision: number;
  readonly entries = new Map<string, SubnetEntry>();
  readonly leases = new Map<string, SubnetLease>();
  /** Keys under subnets/ that are not valid leases, each with the reason. */
  readonly malformed = new Map<string, string>();

  constructor({ revision, entries }: Pick<SubnetListing, "revision" | "entries">) {
    this.revision = revision;
    for (const entry of entries) this.#set(entry.key, entry);
  }

  get isInGrace(): boolean {
    return this.entries.has(GRACE_KEY);
  }

  /** The current epoch. Undefined if its key is missing or malformed, so a new epoch must start. */
  get epoch(): Epoch | undefined {
    const value = this.entries.get(EPOCH_KEY)?.value ?? "";
    const epoch = attempt(() => parseEpoch(JsonFields.parse(value, "the epoch")));
    return epoch instanceof FormatError ? undefined : epoch;
  }

  /** The key's mod revision, or 0 if it does not exist. */
  revisionOf(key: string): number {
    return this.entries.get(key)?.modRevision ?? 0;
  }

  apply({ key, entry, revision }: StoreEvent): void {
    this.revision = Math.max(this.revision, revision);
    this.#set(key, entry);
  }

  #set(key: string, entry: SubnetEntry | undefined): void {
    this.leases.delete(key);
    this.malformed.delete(key);
    if (entry === undefined) {
      this.entries.delete(key);
      return;
    }
    this.entries.set(key, entry);
    if (!key.startsWith(LEASES_PREFIX)) return;
    const lease = attempt(() => parseLease(entry));
    if (lease instanceof FormatError) this.malformed.set(key, lease.message);
    else this.leases.set(key, lease);
  }

  /**
   * Whether a host's cached lease, last changed at `sinceMs`, may replace `stored`. It may only if
   * `stored` is older, and its owner has not written it since the last data loss.
   */
  isSuperseded(stored: SubnetLease, sinceMs: number | undefined): boolean {
    const isCopy = stored.isRestored || stored.modRevision < this.revisionOf(EPOCH_KEY);
    return isCopy && stored.sinceMs !== undefined && stored.sinceMs < (sinceMs ?? 0);
  }
}
