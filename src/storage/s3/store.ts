/** Implements `ObjectStore` for the objects under one prefix in an S3 bucket. */
import { setMaxListeners } from "node:events";
import { errorText } from "#base";
import { systemClock } from "#host/outbound";
import type { Clock, Logger, ObjectListing, ObjectStore } from "#io";
import { S3Client, type Timing } from "./client.ts";
import { CredentialCache, findCredentials } from "./credentials.ts";
import { download } from "./download.ts";
import { Failure, hasServiceCode } from "./failure.ts";
import { listObjects, listUploads } from "./listing.ts";
import { describeObject, parseS3Url, type S3Location } from "./location.ts";
import { type Env, readCaBundle, readProfile, settingsOf } from "./settings.ts";
import { Transport } from "./transport.ts";
import { abortUpload, Upload } from "./upload.ts";
import { unlessAborted } from "./waiting.ts";

const TIMING: Timing = { stallMs: 30_000, backoffMs: 250 };
/** How long `close` waits for the service to abort the uploads in progress. */
const CLOSE_MS_MAX = 1_000;

export interface S3Options {
  /** The `AWS_*` variables, `HOME` and the proxy variables are read from here. */
  readonly env: Env;
  readonly log?: Logger | undefined;
  /** Whether to try EC2 instance metadata if no other credentials are found. Off by default. */
  readonly allowsInstanceMetadata?: boolean | undefined;
  /** The flag that sets `allowsInstanceMetadata`, for the error when there are no credentials. */
  readonly instanceMetadataFlag?: string | undefined;
  readonly clock?: Clock;
  readonly timing?: Partial<Timing>;
}

/**
 * Opens `s3://BUCKET/PREFIX` without any I/O, and throws only if the URL is invalid. The store's
 * methods retry transient errors. They never report a missing bucket as "ENOENT", which is reserved
 * for a missing object.
 */
export function openS3Store(url: string, options: S3Options): ObjectStore {
  return new S3Store(parseS3Url(url), options);
}

class S3Store implements ObjectStore {
  readonly #location: S3Location;
  readonly #options: S3Options;
  /** `#closing` aborts the calls in progress. `#closed` later aborts their cleanup requests. */
  readonly #closing = new AbortController();
  readonly #closed = new AbortController();
  readonly #writes = new Set<Promise<void>>();
  #client: Promise<S3Client> | undefined;
  #transport: Transport | undefined;

  constructor(location: S3Location, options: S3Options) {
    this.#location = location;
    this.#options = options;
    setMaxListeners(0, this.#closing.signal, this.#closed.signal);
  }

  describe(name: string): string {
    return describeObject(this.#location, name);
  }

  list(directory: string, after?: string): Promise<ObjectListing> {
    return this.#run("list", directory, async (client, signal) => {
      const prefix = this.#prefix(directory);
      const { objects, directories } = await listObjects(client, prefix, signal, after);
      // Omit empty names. Web consoles create a folder as an empty object whose key is the prefix.
      return {
        objects: objects.filter(({ name }) => name !== ""),
        directories: directories.filter((name) => name !== ""),
      };
    });
  }

  async *read(name: string, offset = 0): AsyncGenerator<Uint8Array> {
    try {
      yield* download(await this.#connect(), this.#key(name), offset, this.#closing.signal);
    } catch (error) {
      throw this.#named("read", name, error);
    }
  }

  write(
    name: string,
    chunks: AsyncIterable<Uint8Array>,
    expectedBytes = 0,
    onProgress?: () => void,
  ): Promise<void> {
    const written = this.#run("write", name, async (client, signal) => {
      const upload = new Upload(client, this.#key(name), expectedBytes, onProgress);
      try {
        await unlessAborted(upload.run(chunks), signal);
      } catch (error) {
        await this.#abandon(client, upload, name, error);
        throw error;
      }
    });
    this.#writes.add(written);
    return written.finally(() => this.#writes.delete(written));
  }

  remove(name: string): Promise<void> {
    return this.#run("remove", name, async (client, signal) => {
      const key = this.#key(name);
      const request = { method: "DELETE", key, permission: "s3:DeleteObject", signal } as const;
      await client
        .call(request, () => undefined)
        .catch((error: unknown) => {
          // Ignore an object that is already gone. GCS reports that as an error; S3 does not.
          if (!hasServiceCode(error, "NoSuchKey")) throw error;
        });
    });
  }

  removeUnfinished(directory: string): Promise<void> {
    return this.#run("remove the unfinished uploads in", directory, async (client, signal) => {
      for (const upload of await listUploads(client, this.#prefix(directory), signal)) {
        await abortUpload(client, upload, signal);
      }
    });
  }

  async close(): Promise<void> {
    const reason = new Failure("the store was closed", { code: "ECANCELED" });
    this.#closing.abort(reason);
    const limit = setTimeout(() => this.#closed.abort(reason), CLOSE_MS_MAX);
    await Promise.allSettled(this.#writes);
    clearTimeout(limit);
    this.#closed.abort(reason);
    this.#transport?.close();
  }

  #key(name: string): string {
    return this.#location.prefix + name;
  }

  #prefix(directory: string): string {
    return this.#key(directory === "" ? "" : `${directory}/`);
  }

  /** Aborts a failed upload. Until then, its parts do not appear in listings but are billed. */
  async #abandon(client: S3Client, upload: Upload, name: string, reason: unknown): Promise<void> {
    const unfinished = await upload.cancel(reason);
    if (unfinished === undefined) return;
    await abortUpload(client, unfinished, this.#closed.signal).catch((error: unknown) => {
      const fields = { object: this.describe(name), error: errorText(error) };
      this.#options.log?.warn("cannot abort an upload; its parts remain in the bucket", fields);
    });
  }

  async #run<T>(
    action: string,
    name: string,
    work: (client: S3Client, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    try {
      return await work(await this.#connect(), this.#closing.signal);
    } catch (error) {
      throw this.#named(action, name, error);
    }
  }

  /** Adds the action and the object's URL to a Failure. Other errors are returned unchanged. */
  #named(action: string, name: string, error: unknown): unknown {
    if (!(error instanceof Failure)) return error;
    const message = `cannot ${action} ${this.describe(name)}: ${error.message}`;
    return Object.assign(new Error(message), {
      code: error.traits.code ?? "EIO",
      url: this.describe(""),
    });
  }

  /**
   * Returns the client, creating it from the settings on first use. If the settings are invalid,
   * the next call reads them again.
   */
  async #connect(): Promise<S3Client> {
    this.#closing.signal.throwIfAborted();
    this.#client ??= this.#newClient().catch((error: unknown) => {
      this.#client = undefined;
      throw error;
    });
    return this.#client;
  }

  async #newClient(): Promise<S3Client> {
    const { env, log, clock = systemClock, instanceMetadataFlag } = this.#options;
    const timing = { ...TIMING, ...this.#options.timing };
    const settings = settingsOf(env, await readProfile(env));
    const { caBundlePath, stsEndpoint } = settings;
    const ca = caBundlePath === undefined ? undefined : await readCaBundle(caBundlePath);
    const transport = new Transport(env, ca);
    this.#transport = transport;
    const sources = {
      env,
      access: { transport, clock, stallMs: timing.stallMs, signal: this.#closed.signal },
      stsEndpoint,
      allowsInstanceMetadata: this.#options.allowsInstanceMetadata === true,
      instanceMetadataFlag,
    };
    const credentials = new CredentialCache(() => findCredentials(sources), clock, log);
    const { bucket } = this.#location;
    return new S3Client({ bucket, settings, transport, credentials, clock, timing, log });
  }
}
