import { readHead } from "./lmdb-header.ts";
import { RecordPages } from "./record-pages.ts";

const WINDOW_ROWS = 20_000;
const WINDOW_BYTES = 4 * 1024 * 1024;

/** Reads pages ahead of a worker thread's pass over table `key`, which LMDB does not do itself. */
export class ReadAhead {
  readonly #pages: RecordPages;
  #rowsLeft = 0;

  /** The caller keeps the descriptor. */
  constructor(descriptor: number) {
    this.#pages = new RecordPages(descriptor, readHead(descriptor).pageBytes, true);
  }

  /** Call it for each row of the pass. */
  passed(key: Buffer): void {
    this.#rowsLeft -= 1;
    if (this.#rowsLeft > 1) return;
    this.#pages.refresh();
    // If the rows were deleted since the pass began, there is nothing to read ahead for a while.
    this.#rowsLeft = this.#pages.readScan(key, WINDOW_ROWS, WINDOW_BYTES) || WINDOW_ROWS;
  }
}
