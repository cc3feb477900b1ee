/** Opens a backup location, and reads and encodes the files in it. */
import { closing, errorText, mistypedPath } from "#base";
import type { Disk, Logger, ObjectStore } from "#io";
import { isS3Url, parseS3Url } from "#s3/location";
import type { ThreadMonitor } from "#thread";
import { checkRecipients, readIdentities } from "../format/age-keys.ts";
import { type Codec, Undecodable } from "../format/codec.ts";
import { DirectoryStore } from "./directory-store.ts";
import { BackupRefused } from "../errors.ts";
import { type Encoding, encodingOf, isPlain } from "../format/names.ts";
import { ThreadCodec } from "../format/codec-client.ts";

/** The keys and credentials that the user supplied for a backup location. */
export interface LocationAccess {
  /** Files with age identities, for reading encrypted backups. */
  readonly identityFiles?: readonly string[];
  /** Lets a bucket's credentials come from the instance metadata service. */
  readonly allowsInstanceMetadata?: boolean;
  /** The `AWS_*` variables. Without them, a bucket has no credentials. */
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** The flag names to show in errors. Defaults to the names that the command-line tools use. */
  readonly flagNames?: FlagNames;
}

interface FlagNames {
  readonly identity: string;
  readonly instanceMetadata: string;
}

const TOOL_FLAGS: FlagNames = { identity: "--identity", instanceMetadata: "--instance-metadata" };

export interface LocationOptions extends LocationAccess {
  readonly disk: Disk;
  readonly logger?: Logger;
  /** If given, failed worker threads are restarted, and the S3 client runs on a worker thread. */
  readonly threads?: ThreadMonitor;
  /**
   * How new files are compressed. The default, "auto", is zstd in a bucket and none in a directory.
   */
  readonly compression?: "auto" | "zstd" | "none";
  /** The age recipients of new files. */
  readonly recipients?: readonly string[];
}

export interface CodingOptions {
  readonly codec?: Codec;
  readonly isCompressed?: boolean;
  readonly recipients?: readonly string[];
  readonly identities?: readonly string[];
  readonly identityFlag?: string;
}

export class BackupLocation {
  readonly store: ObjectStore;
  /** The same as `store` if the location is a directory. */
  readonly local: DirectoryStore | undefined;
  /** The encoding of new files. */
  readonly encoding: Encoding;
  readonly #codec: Codec;
  readonly #recipients: readonly string[];
  readonly #identities: readonly string[];
  readonly #identityFlag: string;

  constructor(store: ObjectStore, options: CodingOptions = {}) {
    const { isCompressed = false, recipients = [] } = options;
    this.store = store;
    this.local = store instanceof DirectoryStore ? store : undefined;
    this.encoding = { isCompressed, isEncrypted: recipients.length > 0 };
    this.#codec = options.codec ?? new ThreadCodec();
    this.#recipients = recipients;
    this.#identities = options.identities ?? [];
    this.#identityFlag = options.identityFlag ?? TOOL_FLAGS.identity;
  }

  /** Compresses and encrypts a new file's content, as configured. Takes ownership of `chunks`. */
  encode(chunks: AsyncIterable<Uint8Array>, addsChecksum = false): AsyncIterable<Uint8Array> {
    if (isPlain(this.encoding) && !addsChecksum) return chunks;
    const { isCompressed } = this.encoding;
    return this.#codec.encode(chunks, { addsChecksum, isCompressed, recipients: this.#recipients });
  }

  /** Throws BackupRefused if the file at `path` is encrypted and no identity was given. */
  requireIdentity(path: string): void {
    if (!encodingOf(path).isEncrypted || this.#identities.length > 0) return;
    throw new BackupRefused(
      `backup ${this.store.describe(path)} is encrypted; give the file with its age identity ` +
        `as ${this.#identityFlag}`,
    );
  }

  /**
   * Streams the plain content of the backup file at `path`, in chunks that the caller owns. Throws
   * BackupRefused if it cannot be decrypted or decompressed.
   */
  async *read(path: string): AsyncGenerator<Uint8Array> {
    const { isCompressed, isEncrypted } = encodingOf(path);
    if (!isCompressed && !isEncrypted) return yield* this.store.read(path);
    this.requireIdentity(path);
    const identities = isEncrypted ? this.#identities : undefined;
    try {
      yield* this.#codec.decode(this.store.read(path), { isCompressed, identities });
    } catch (error) {
      if (!(error instanceof Undecodable)) throw error;
      const problem = error.isWrongKey
        ? `is encrypted to another key; give the matching ${this.#identityFlag}`
        : `is corrupt, truncated or not a backup (${error.message}); move it out of the ` +
          "location, or choose an earlier --to-revision";
      throw new BackupRefused(`backup ${this.store.describe(path)} ${problem}`, { cause: error });
    }
  }

  /** The file system path of a backup file that can be read in place; else undefined. */
  plainPathOf(path: string): string | undefined {
    return isPlain(encodingOf(path)) ? this.local?.describe(path) : undefined;
  }

  async close(): Promise<void> {
    await Promise.all([this.store.close(), this.#codec.close()]);
  }
}

/**
 * Opens a directory or `s3://BUCKET/PREFIX`. Makes no request, so it succeeds for a location that
 * is missing or unreachable. Rejects with BackupRefused for an invalid URL or key.
 */
export async function openLocation(
  text: string,
  options: LocationOptions,
): Promise<BackupLocation> {
  const { disk, recipients = [], compression = "auto", flagNames = TOOL_FLAGS } = options;
  checkLocation(text);
  await checkRecipients(recipients);
  const identities = await readIdentities(disk, options.identityFiles ?? []);
  const isCompressed = compression === "auto" ? isS3Url(text) : compression === "zstd";
  const codec = new ThreadCodec(options.threads);
  const coding = { codec, isCompressed, recipients, identities, identityFlag: flagNames.identity };
  if (!isS3Url(text)) return new BackupLocation(new DirectoryStore(disk, text), coding);
  const { env = {}, logger: log, allowsInstanceMetadata, threads } = options;
  const instanceMetadataFlag = flagNames.instanceMetadata;
  const access = { env, log, allowsInstanceMetadata, instanceMetadataFlag };
  const store =
    threads === undefined
      ? (await import("#s3")).openS3Store(text, access)
      : (await import("#s3/thread")).openThreadS3Store(text, access, threads);
  return new BackupLocation(store, coding);
}

/**
 * Throws BackupRefused for an invalid location. The error omits `text`, which may hold a secret.
 */
export function checkLocation(text: string): void {
  if (isS3Url(text)) {
    try {
      parseS3Url(text);
    } catch (error) {
      throw new BackupRefused(`invalid backup location: ${errorText(error)}`);
    }
    return;
  }
  const scheme = /^[a-z][a-z\d+]*:\/\//i.exec(text)?.[0];
  const problem = scheme === undefined ? mistypedPath(text) : `${scheme} is not supported`;
  if (problem === undefined) return;
  throw new BackupRefused(
    `invalid backup location: ${problem}; give a directory, or ` +
      "s3://BUCKET/PREFIX with the service's URL in AWS_ENDPOINT_URL",
  );
}

/** Opens a location for the duration of `use`. */
export async function withLocation<T>(
  text: string,
  options: LocationOptions,
  use: (location: BackupLocation) => Promise<T>,
): Promise<T> {
  return closing(openLocation(text, options), use);
}

/** The path of the file `name` in `directory`, relative to the location's root (""). */
export function pathIn(directory: string, name: string): string {
  return directory === "" ? name : `${directory}/${name}`;
}
