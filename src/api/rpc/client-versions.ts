/**
 * Counts calls by their `client-api-version` metadata, for etcd_server_client_requests_total
 * (FR-22). A missing version counts as "unknown"; one that is not UTF-8 is refused.
 */
import { Counter } from "#base";
import { type EtcdError, errors } from "#errors";
import type { ServerCall } from "#grpc";

/**
 * The most distinct versions that get their own counter, since clients can send any text. Further
 * versions are counted as "other".
 */
const VERSIONS_MAX = 64;
const OTHER = "other";

export class ClientVersions {
  /** Call counts by type and client API version, such as "unary 3.7" or "stream unknown". */
  readonly counts = new Map<string, Counter>();
  readonly #unary = new Map<string, Counter>();
  readonly #stream = new Map<string, Counter>();

  /** Counts a call under its client's API version. Returns an error if the version is not UTF-8. */
  note(call: ServerCall, isStream: boolean): EtcdError | undefined {
    const version = call.metadata("client-api-version") ?? "unknown";
    const known = isStream ? this.#stream : this.#unary;
    const counter = known.get(version) ?? this.#add(known, version, isStream);
    if (counter === undefined) return errors.InvalidClientAPIVersion;
    counter.value += 1;
    return undefined;
  }

  #add(known: Map<string, Counter>, version: string, isStream: boolean): Counter | undefined {
    if (!isUtf8(version)) return undefined;
    const name = known.size < VERSIONS_MAX ? version : OTHER;
    const counter = known.get(name) ?? new Counter();
    known.set(name, counter);
    this.counts.set(`${isStream ? "stream" : "unary"} ${name}`, counter);
    return counter;
  }
}

/** Whether the bytes of a header value, given as a Latin-1 string, are valid UTF-8. */
function isUtf8(value: string): boolean {
  const bytes = Buffer.from(value, "latin1");
  return Buffer.from(bytes.toString("utf8"), "utf8").equals(bytes);
}
