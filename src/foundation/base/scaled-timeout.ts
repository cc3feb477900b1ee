/** The default of --election-timeout, which suits round trips of up to 100 ms. */
const ELECTION_TIMEOUT_MS_DEFAULT = 1_000;

/**
 * The timeout of a request to a peer whose round-trip time is not known yet. It is `baseMs`, scaled
 * up in proportion if the election timeout is longer than the default.
 */
export function scaledTimeoutMs(baseMs: number, electionTimeoutMs: number): number {
  return Math.ceil(baseMs * Math.max(1, electionTimeoutMs / ELECTION_TIMEOUT_MS_DEFAULT));
}

/** The slowest speed at which a working member is expected to read or write its store: 10 MB/s. */
const STORE_BYTES_PER_MS_MIN = 10_000;

/** Extra timeout for work that reads or writes `bytes` of a store without reporting progress. */
export function storePassMsMax(bytes: number): number {
  return Math.ceil(bytes / STORE_BYTES_PER_MS_MIN);
}
