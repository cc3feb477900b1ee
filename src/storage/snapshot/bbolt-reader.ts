/**
 * Reads the buckets of a bbolt file in order: an etcd database, or an etcd or Holdfast snapshot.
 *
 * The file is untrusted. Every position is checked against its page, keys must ascend across the
 * whole bucket, and each page is visited once, so a walk takes at most as many steps as the file
 * has pages. Nested buckets, which etcd never writes, are rejected.
 */
import type { ReadableFile } from "#io";
import { BUCKET_HEADER_BYTES, getU64 } from "./bbolt-format.ts";
import { childOf, type LeafRow, leafRows } from "./page-rows.ts";
import { type Page, PageSource } from "./page-source.ts";
import type { BucketRow } from "./types.ts";

const DEPTH_MAX = 64;

/** One level of the path from the root to the current page. */
interface Step {
  readonly page: Page;
  next: number;
}

export class BboltFile {
  readonly #pages: PageSource;
  /**
   * Maps each bucket's name to its row in the root bucket. `value` holds the bucket's header and
   * any inline page. `page` is the page that contains the row.
   */
  readonly #buckets = new Map<string, { value: Buffer; page: number }>();

  private constructor(pages: PageSource) {
    this.#pages = pages;
  }

  /**
   * Opens the file and reads its bucket list. With `reusesBuffers`, rows are valid only until the
   * next ones are requested. Throws SnapshotCorrupt.
   */
  static async open(file: ReadableFile, options?: { reusesBuffers: boolean }): Promise<BboltFile> {
    const opened = new BboltFile(await PageSource.open(file, options?.reusesBuffers));
    const { rootPage } = opened.#pages.meta;
    for await (const { rows, page } of opened.#walk(await opened.#pages.read(rootPage, 0))) {
      for (const row of rows) {
        if (!row.isBucket || row.value.length < BUCKET_HEADER_BYTES) {
          throw opened.#pages.fault(page, "a key outside any bucket", "a bucket");
        }
        opened.#buckets.set(row.key.toString("utf8"), { value: Buffer.from(row.value), page });
      }
    }
    return opened;
  }

  /** The names of the buckets, in byte order. */
  get bucketNames(): string[] {
    return [...this.#buckets.keys()];
  }

  /** Total size of the file's pages, excluding any trailing checksum. */
  get sizeBytes(): number {
    const { pageCount, pageBytes } = this.#pages.meta;
    return pageCount * pageBytes;
  }

  /**
   * Yields a bucket's rows in order, one page at a time; none if the bucket is missing. Rows are
   * views that stay valid unless `reusesBuffers` is set. Throws SnapshotCorrupt.
   */
  async *rows(bucket: string): AsyncGenerator<readonly BucketRow[], void, void> {
    const root = await this.#rootOf(bucket);
    if (root === undefined) return;
    for await (const { rows, page } of this.#walk(root)) {
      if (rows.some((row) => row.isBucket)) {
        throw this.#pages.fault(page, "a bucket inside a bucket", "a row");
      }
      yield rows;
    }
  }

  /** The last key of a bucket, without reading what is before it. Throws SnapshotCorrupt. */
  async lastKey(bucket: string): Promise<Buffer | undefined> {
    let page = await this.#rootOf(bucket);
    for (let depth = 0; page !== undefined && !page.isLeaf; depth += 1) {
      if (page.count === 0) throw this.#pages.fault(page.id, "an empty branch page", "a branch");
      if (depth > DEPTH_MAX) throw this.#pages.fault(page.id, "a tree too deep", "less");
      page = await this.#pages.read(childOf(this.#pages, page, page.count - 1), page.id);
    }
    const last = page === undefined ? undefined : leafRows(this.#pages, page, undefined).at(-1);
    return last === undefined ? undefined : Buffer.from(last.key);
  }

  /** Reads a bucket's root page. Undefined if the bucket does not exist. */
  async #rootOf(bucket: string): Promise<Page | undefined> {
    const found = this.#buckets.get(bucket);
    if (found === undefined) return undefined;
    const rootPage = getU64(found.value, 0);
    if (rootPage !== 0) return this.#pages.read(rootPage, found.page);
    return this.#pages.check(found.page, found.value.subarray(BUCKET_HEADER_BYTES));
  }

  async *#walk(root: Page): AsyncGenerator<{ rows: LeafRow[]; page: number }, void, void> {
    const entered = new Uint8Array(Math.ceil(this.#pages.meta.pageCount / 8));
    const path: Step[] = [{ page: root, next: 0 }];
    let newest: Buffer | undefined;
    for (let step = path.at(-1); step !== undefined; step = path.at(-1)) {
      const { page } = step;
      if (page.isLeaf) {
        path.pop();
        const rows = leafRows(this.#pages, page, newest);
        const last = rows.at(-1);
        if (last !== undefined) newest = Buffer.from(last.key);
        if (rows.length > 0) yield { rows, page: page.id };
      } else if (step.next === page.count) {
        path.pop();
      } else {
        const child = childOf(this.#pages, page, step.next);
        step.next += 1;
        path.push({ page: await this.#enter(child, page, entered), next: 0 });
        if (path.length > DEPTH_MAX) throw this.#pages.fault(page.id, "a tree too deep", "less");
      }
    }
  }

  async #enter(id: number, from: Page, entered: Uint8Array): Promise<Page> {
    const page = await this.#pages.read(id, from.id);
    const bit = 1 << (id & 7);
    if (((entered[id >>> 3] as number) & bit) !== 0) {
      throw this.#pages.fault(from.id, `page ${id} again`, "each page once");
    }
    entered[id >>> 3] = (entered[id >>> 3] as number) | bit;
    return page;
  }
}
