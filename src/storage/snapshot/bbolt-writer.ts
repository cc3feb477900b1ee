/**
 * Writes a bbolt file sequentially from sorted rows, in bounded memory.
 *
 * The meta pages come first, but contain the root page's number, which is known only at the end. A
 * snapshot stream must also announce its size up front (MA-07). So the same rows are read twice:
 * BboltPlanner counts the pages from the row lengths, and then BboltWriter produces them. The
 * writer throws if the layout differs from the plan.
 *
 * Layout: meta, meta, an empty freelist, each bucket's tree in name order, the root bucket's tree.
 */
import {
  BUCKET_HEADER_BYTES,
  ELEMENT_BYTES,
  LEAF_FLAG_BUCKET,
  PAGE_BYTES,
  PAGE_HEADER_BYTES,
  PageFlag,
  putMetaPage,
  putPageHeader,
  putU64,
} from "./bbolt-format.ts";
import { type PageDraft, TreeBuilder, TreeCounter } from "./tree-builder.ts";

const FREELIST_PAGE = 2;
const FIRST_FREE_PAGE = 3;
const TRANSACTION = 2;

export interface BboltPlan {
  readonly sizeBytes: number;
  readonly rootPage: number;
  readonly rowCount: number;
}

/**
 * Counts the pages that a file will need. Add buckets sorted by name and rows sorted by key, both
 * in byte order.
 */
export class BboltPlanner {
  #pageCount = FIRST_FREE_PAGE;
  readonly #take = (pages: number): number => {
    const id = this.#pageCount;
    this.#pageCount += pages;
    return id;
  };
  readonly #root = new TreeCounter(this.#take);
  #bucket: TreeCounter | undefined;
  #rowCount = 0;

  beginBucket(name: string): void {
    this.#endBucket();
    this.#root.add(Buffer.byteLength(name, "utf8"), BUCKET_HEADER_BYTES);
    this.#bucket = new TreeCounter(this.#take);
  }

  row(keyBytes: number, valueBytes: number): void {
    (this.#bucket as TreeCounter).add(keyBytes, valueBytes);
  }

  finish(): BboltPlan {
    this.#endBucket();
    const rootPage = this.#root.finish();
    return { sizeBytes: this.#pageCount * PAGE_BYTES, rootPage, rowCount: this.#rowCount };
  }

  #endBucket(): void {
    if (this.#bucket === undefined) return;
    this.#bucket.finish();
    this.#rowCount += this.#bucket.rowCount;
    this.#bucket = undefined;
  }
}

/**
 * Writes the file that BboltPlanner has laid out. The output comes in chunks of `chunkBytes`, of
 * which the last may be shorter.
 */
export class BboltWriter {
  readonly #plan: BboltPlan;
  readonly #out: ChunkWriter;
  #pageCount = FIRST_FREE_PAGE;
  #leafFlags = 0;
  readonly #roots: { name: Buffer; header: Buffer }[] = [];
  #name: Buffer | undefined;
  #bucket: TreeBuilder | undefined;

  constructor(plan: BboltPlan, chunkBytes: number) {
    this.#plan = plan;
    this.#out = new ChunkWriter(chunkBytes);
    writeHead(this.#out, plan);
  }

  beginBucket(name: string): void {
    this.#endBucket();
    this.#name = Buffer.from(name, "utf8");
    this.#bucket = this.#newTree();
  }

  /**
   * Copies a row into the current bucket. Throws unless its key is greater than the previous key.
   */
  row(key: Buffer, value: Uint8Array, valueBytes = value.length): void {
    (this.#bucket as TreeBuilder).add(key, value, valueBytes);
  }

  get hasFull(): boolean {
    return this.#out.hasFull;
  }

  /** Returns the completed chunks, which the caller then owns. */
  takeFull(): Buffer[] {
    return this.#out.takeFull();
  }

  /**
   * Completes the file and returns the remaining chunks. Throws if the rows differ from the plan.
   */
  finish(): Buffer[] {
    this.#endBucket();
    this.#leafFlags = LEAF_FLAG_BUCKET;
    const root = this.#newTree();
    for (const { name, header } of this.#roots) root.add(name, header);
    const rootPage = root.finish();
    const { plan, sizeBytes } = { plan: this.#plan, sizeBytes: this.#pageCount * PAGE_BYTES };
    if (rootPage !== plan.rootPage || sizeBytes !== plan.sizeBytes) {
      const found = `${sizeBytes} bytes with root ${rootPage}`;
      const wanted = `${plan.sizeBytes} with root ${plan.rootPage}`;
      throw new Error(
        `the store changed while its snapshot was written: found ${found}, expected ${wanted}`,
      );
    }
    return this.#out.takeAll();
  }

  #endBucket(): void {
    if (this.#bucket === undefined) return;
    const header = bucketHeader(this.#bucket.finish());
    this.#roots.push({ name: this.#name as Buffer, header });
    this.#bucket = undefined;
  }

  #newTree(): TreeBuilder {
    return new TreeBuilder((page) => {
      const id = this.#pageCount;
      this.#pageCount += page.pages;
      writePage(this.#out, id, page, this.#leafFlags);
      return id;
    });
  }
}

function bucketHeader(rootPage: number): Buffer {
  const header = Buffer.alloc(BUCKET_HEADER_BYTES);
  putU64(header, 0, rootPage);
  return header;
}

function writeHead(out: ChunkWriter, plan: BboltPlan): void {
  const page = Buffer.alloc(PAGE_BYTES);
  const meta = {
    pageBytes: PAGE_BYTES,
    rootPage: plan.rootPage,
    freelistPage: FREELIST_PAGE,
    pageCount: plan.sizeBytes / PAGE_BYTES,
  };
  // Both meta pages have the same content, one transaction apart, as in a copy made by bbolt.
  putMetaPage(page, 0, { ...meta, transaction: TRANSACTION });
  out.write(page);
  putMetaPage(page, 1, { ...meta, transaction: TRANSACTION - 1 });
  out.write(page);
  page.fill(0);
  putPageHeader(page, 0, { id: FREELIST_PAGE, flags: PageFlag.FREELIST, count: 0, overflow: 0 });
  out.write(page);
}

function writePage(out: ChunkWriter, id: number, page: PageDraft, leafFlags: number): void {
  const { count, isLeaf, elements, data, dataBytes } = page;
  const header = Buffer.alloc(PAGE_HEADER_BYTES);
  const flags = isLeaf ? PageFlag.LEAF : PageFlag.BRANCH;
  putPageHeader(header, 0, { id, flags, count, overflow: page.pages - 1 });
  out.write(header);
  const elementsBytes = count * ELEMENT_BYTES;
  // bbolt stores a key's position relative to its element, so add the remaining elements' size.
  const field = isLeaf ? 4 : 0;
  for (let at = 0; at < elementsBytes; at += ELEMENT_BYTES) {
    const place = elements.readUInt32LE(at + field);
    elements.writeUInt32LE(elementsBytes - at + place, at + field);
    if (isLeaf) elements.writeUInt32LE(leafFlags, at);
  }
  out.write(elements, elementsBytes);
  out.write(data, dataBytes);
  out.zeros(page.pages * PAGE_BYTES - page.bytes);
}

/** Splits the output into fixed-size chunks. */
class ChunkWriter {
  readonly #chunkBytes: number;
  #full: Buffer[] = [];
  #chunk: Buffer;
  #used = 0;

  constructor(chunkBytes: number) {
    this.#chunkBytes = chunkBytes;
    this.#chunk = Buffer.allocUnsafeSlow(chunkBytes);
  }

  write(bytes: Buffer, end = bytes.length): void {
    let done = 0;
    while (done < end) {
      const count = bytes.copy(this.#chunk, this.#used, done, end);
      done += count;
      this.#advance(count);
    }
  }

  zeros(count: number): void {
    for (let left = count; left > 0;) {
      const take = Math.min(left, this.#chunkBytes - this.#used);
      this.#chunk.fill(0, this.#used, this.#used + take);
      left -= take;
      this.#advance(take);
    }
  }

  #advance(count: number): void {
    this.#used += count;
    if (this.#used < this.#chunkBytes) return;
    this.#full.push(this.#chunk);
    this.#chunk = Buffer.allocUnsafeSlow(this.#chunkBytes);
    this.#used = 0;
  }

  get hasFull(): boolean {
    return this.#full.length > 0;
  }

  takeFull(): Buffer[] {
    const full = this.#full;
    this.#full = [];
    return full;
  }

  takeAll(): Buffer[] {
    const all = this.takeFull();
    if (this.#used > 0) all.push(this.#chunk.subarray(0, this.#used));
    this.#used = 0;
    return all;
  }
}
