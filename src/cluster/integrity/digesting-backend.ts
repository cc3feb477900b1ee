/**
 * A backend wrapper that folds every write into the state digest (state-chain.ts).
 *
 * All modules write through this wrapper, so the digest covers what was actually written. The
 * digest is committed in the same batch as the writes and the applied index, as a row of table
 * `meta` that etcd ignores.
 *
 * The digest leaves out rows that not every member stores (`isOptional`), and writes whose timing
 * differs between members: table `local`, deletions by compaction, and the compaction progress row.
 * It does cover the revision for which a compaction is scheduled.
 */
import {
  type AppliedPoint,
  type Backend,
  CLUSTER_ANCESTRY,
  CLUSTER_FORCED_OUT,
  CLUSTER_LINEAGE,
  CLUSTER_LINEAGE_HEAD,
  CLUSTER_ORIGIN,
  type Compression,
  META_DIGEST,
  type ReadView,
  type Row,
  type StoreFile,
  type Table,
  TABLES,
  type VerifiedSlice,
} from "#backend";
import { assert, type Wait, xxh32 } from "#base";
import { decodeStateDigest, encodeStateDigest, optionalAlarmIn, RECORDS } from "#wire";
import { EffectLog } from "./effect-log.ts";
import { StateChain } from "./state-chain.ts";

const SCRUB_PROGRESS = "finishedCompactRev";
/**
 * Rows of table `cluster` that a member may lack, depending on the program that applied its log.
 */
const OPTIONAL_ROWS = [
  CLUSTER_ORIGIN,
  CLUSTER_ANCESTRY,
  CLUSTER_FORCED_OUT,
  CLUSTER_LINEAGE,
  CLUSTER_LINEAGE_HEAD,
  ...Object.values(RECORDS).map(({ key }) => key),
];

/** A seed per table, so that equal rows in different tables have different checksums. */
const SEEDS = new Map<Table, number>(
  TABLES.map((table) => [table, xxh32(0, Buffer.from(table, "latin1"))]),
);

/** Whether healthy members may differ in this row, so that the state digest must leave it out. */
function isOptional(table: Table, key: Buffer): boolean {
  if (table === "alarm") return optionalAlarmIn(key) !== undefined;
  return table === "cluster" && OPTIONAL_ROWS.some((row) => row.equals(key));
}

export class DigestingBackend implements Backend {
  readonly chain: StateChain;
  readonly effects = new EffectLog();
  /**
   * A hook called before each commit, to write rows that must be in the same batch as the digest
   * because they also describe the state at the applied index.
   */
  beforeCommit: (() => void) | undefined;
  readonly #inner: Backend;
  readonly openBboltSnapshot?: NonNullable<Backend["openBboltSnapshot"]>;
  readonly openFile?: () => Promise<StoreFile>;
  #written = -1;

  /** Takes ownership of `inner`. */
  constructor(inner: Backend) {
    this.#inner = inner;
    const { index } = inner.applied;
    const stored = decodeStateDigest(inner.get("meta", META_DIGEST));
    this.chain = new StateChain(index, stored?.index === index ? stored : undefined);
    if (inner.openBboltSnapshot) this.openBboltSnapshot = inner.openBboltSnapshot.bind(inner);
    if (inner.openFile) this.openFile = inner.openFile.bind(inner);
  }

  get(table: Table, key: Buffer, isBorrowed?: boolean): Buffer | undefined {
    return this.#inner.get(table, key, isBorrowed);
  }

  get compression(): Compression {
    return this.#inner.compression;
  }

  get filePath(): string | undefined {
    return this.#inner.filePath;
  }

  get isCold(): boolean {
    return this.#inner.isCold;
  }

  prefetch(keys: readonly Buffer[]): Wait {
    return this.#inner.prefetch(keys);
  }

  prefetchScan(lo: Buffer, limit: number, bytesMax: number): Wait {
    return this.#inner.prefetchScan(lo, limit, bytesMax);
  }

  sizeOf(table: Table, key: Buffer): number | undefined {
    return this.#inner.sizeOf(table, key);
  }

  scan(table: Table, lo: Buffer, hi: Buffer | undefined, limit: number, bytesMax?: number): Row[] {
    return this.#inner.scan(table, lo, hi, limit, bytesMax);
  }

  put(table: Table, key: Buffer, value: Buffer): number {
    const checksum = this.#inner.put(table, key, value);
    const seed = SEEDS.get(table);
    const isCompactionProgress =
      table === "meta" && key.latin1Slice(0, key.length) === SCRUB_PROGRESS;
    if (seed !== undefined && !isCompactionProgress && !isOptional(table, key)) {
      this.#effect(table, key, seed ^ checksum, key.length + value.length);
    }
    return checksum;
  }

  delete(table: Table, key: Buffer): void {
    this.#inner.delete(table, key);
    const seed = SEEDS.get(table);
    // Leave deletions from table `key` out of the digest. Only compaction deletes there, and its
    // timing differs between members. A client's delete writes a tombstone instead.
    if (seed === undefined || table === "key" || isOptional(table, key)) return;
    this.#effect(table, key, ~xxh32(seed, key), key.length);
  }

  #effect(table: Table, key: Buffer, checksum: number, bytes: number): void {
    this.chain.row(checksum, bytes);
    this.effects.add(this.chain.index + 1, table, key, checksum);
  }

  setApplied(point: AppliedPoint): void {
    this.#inner.setApplied(point);
    this.chain.applied(point.index, point.term);
  }

  commit(): Promise<void> {
    this.#writeDigest();
    return this.#inner.commit();
  }

  abandon(): void {
    this.#inner.abandon();
  }

  close(): Promise<void> {
    if (this.#inner.failure === undefined) this.#writeDigest();
    return this.#inner.close();
  }

  /**
   * Writes the state digest to the store. An unknown digest is not written, because the member
   * trusts the stored digest at its next start.
   */
  #writeDigest(): void {
    const { chain } = this;
    // The stored digest must be for the applied index. Otherwise the member would ignore the digest
    // at its next start, and could miss a divergence.
    assert(chain.index === this.#inner.applied.index, "the digest must follow the applied index");
    this.beforeCommit?.();
    if (!chain.isKnown || chain.index === this.#written) return;
    this.#written = chain.index;
    this.#inner.put("meta", META_DIGEST, encodeStateDigest(chain.current));
  }

  get applied(): AppliedPoint {
    return this.#inner.applied;
  }

  get durable(): AppliedPoint {
    return this.#inner.durable;
  }

  get pendingOperations(): number {
    return this.#inner.pendingOperations;
  }

  get pendingBytes(): number {
    return this.#inner.pendingBytes;
  }

  get overlayBytes(): number {
    return this.#inner.overlayBytes;
  }

  get failure(): Error | undefined {
    return this.#inner.failure;
  }

  openReadView(): ReadView {
    return this.#inner.openReadView();
  }

  verify(lo: Buffer, bytesMax: number): Promise<VerifiedSlice> {
    return this.#inner.verify(lo, bytesMax);
  }

  storedRows(table: Table): number {
    return this.#inner.storedRows(table);
  }

  sizeBytes(): { total: number; inUse: number } {
    return this.#inner.sizeBytes();
  }

  defragment(): Promise<void> {
    return this.#inner.defragment();
  }
}
