/**
 * Where backups are kept: a directory, or a prefix in a bucket. Names are relative to that root and
 * separated by "/". An object is written once, and is either whole or absent.
 *
 * Errors are rejections whose message names the object and the remedy. Their `code` is "ENOENT" for
 * a missing object, "EACCES" for denied access, and "ECANCELED" for a call that `close` ended.
 */
export interface ObjectStore {
  /** The path or URL of `name`, for messages. "" is the root. It holds no secret. */
  describe(name: string): string;
  /**
   * Lists `directory`, sorted by name. "" is the root, and a missing directory is empty. With
   * `after`, only names that sort after it are listed.
   */
  list(directory: string, after?: string): Promise<ObjectListing>;
  /** Yields to the event loop. Callers use it while they process a long listing. */
  pause?(): Promise<void>;
  /** Streams an object from `offset` on. Ending the iteration early releases it. */
  read(name: string, offset?: number): AsyncIterable<Uint8Array>;
  /**
   * Stores `chunks` durably, with bounded memory. If `chunks` throws, no object appears. A chunk is
   * borrowed until the next one is requested. `expectedBytes` is an estimate of the total. A store
   * with a large buffer may request no chunk for a long time, so it calls `onProgress` as it sends
   * the buffered data.
   */
  write(
    name: string,
    chunks: AsyncIterable<Uint8Array>,
    expectedBytes?: number,
    onProgress?: () => void,
  ): Promise<void>;
  /** Removes an object. Succeeds if the object does not exist. */
  remove(name: string): Promise<void>;
  /**
   * Removes what interrupted writes left in `directory`. No write to it may be in progress. A store
   * on a local directory calls `onRemoved` for each file that it removes.
   */
  removeUnfinished(directory: string, onRemoved?: (path: string) => void): Promise<void>;
  /** Fails the calls in progress, and releases connections. */
  close(): Promise<void>;
}

export interface ObjectListing {
  /** Names are relative to the listed directory. Only a bucket's listing has sizes. */
  readonly objects: readonly { readonly name: string; readonly bytes?: number }[];
  readonly directories: readonly string[];
}
