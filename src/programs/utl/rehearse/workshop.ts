/**
 * Gives the steps of a migration rehearsal access to the disk, the clock and stores. It counts the
 * bytes that each step reads, to show a progress bar.
 */
import { type Backend, openLmdbBackend } from "#backend";
import { closing } from "#base";
import { ProgressReporter, type ProgressIo } from "#cli";
import { Replay } from "#datadir";
import { hostDisk, systemClock, systemDigests, systemTimers } from "#host";
import { type Disk, yieldToLoop } from "#io";

const REDRAW_MS = 200;

function openBackend(directory: string): Promise<Backend> {
  return openLmdbBackend({ directory });
}

export class Workshop {
  readonly disk: Disk = {
    ...hostDisk,
    open: async (path, mode) => {
      const file = await hostDisk.open(path, mode);
      const read = file.read.bind(file);
      file.read = (into, offset) => {
        this.count(into.length);
        return read(into, offset);
      };
      return file;
    },
  };
  /** The disk, clock and other dependencies to pass to `importEtcd` and `restoreSnapshot`. */
  readonly host = {
    disk: this.disk,
    clock: systemClock,
    timers: systemTimers,
    digests: systemDigests,
    openBackend,
  };
  readonly #io: ProgressIo;
  #readBytes = 0;

  constructor(io: ProgressIo) {
    this.#io = io;
  }

  count(bytes: number): void {
    this.#readBytes += bytes;
  }

  /** Shows a bar while `work` reads about `total` bytes, or the elapsed time if `total` is 0. */
  async step<T>(what: string, total: number, work: () => Promise<T>): Promise<T> {
    const now = (): number => systemClock.monotonicMs();
    const progress = new ProgressReporter(this.#io, { what, total, unit: "bytes", now });
    this.#readBytes = 0;
    const draw = (): void => progress.show(Math.min(total, this.#readBytes));
    const timer = setInterval(draw, REDRAW_MS);
    draw();
    try {
      return await work();
    } finally {
      clearInterval(timer);
      progress.end();
    }
  }

  /** Opens a store as a member does, and removes it afterwards to free its space. */
  async withStore<T>(directory: string, use: (replay: Replay) => Promise<T>): Promise<T> {
    const result = await closing(openBackend(directory), async (backend) => {
      const open = () => Replay.open(backend, () => yieldToLoop(systemTimers));
      return await use(await this.step("indexing the keys", 0, open));
    });
    await this.disk.remove(directory);
    return result;
  }
}
