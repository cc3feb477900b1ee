/**
 * Makes a revocation on one host take effect on all. Each member keeps the lists that it last got
 * from each other host, also across restarts, and refuses what any of them revokes. It passes on
 * only its own files' lists, so a revocation ends when it has been taken out of every file.
 */
import { errorText, ignoring } from "#base";
import { readWhole, writeWhole } from "#datadir";
import { REVOCATIONS_PATH } from "#health";
import type { TlsMaterial } from "#host";
import type { ClusterSecret } from "#host/pki";
import type { Disk, Logger } from "#io";
import { diagnose, type Finding } from "#runbook";
import { array, count, type Infer, object, parseAs, string } from "#schema";
import { fingerprint } from "./fingerprints.ts";

export type RevocationLists = Infer<typeof LISTS>;
const LISTS = object({
  /** The secrets in the secret file, to whose certificates `serials` and `names` apply. */
  secretIds: array(string),
  serials: array(string),
  names: array(object({ name: string, count })),
  /** The serial numbers in --client-crl-file and --peer-crl-file. */
  client: array(string),
  peer: array(string),
});
const SAVED = array(object({ host: string, digest: string, lists: LISTS }));
type Learned = Infer<typeof SAVED>[number];

export interface RevokingParts {
  readonly secret: Pick<ClusterSecret, "file" | "learned"> | undefined;
  readonly clientTls: Pick<TlsMaterial, "revokedSerials" | "alsoRevoke"> | undefined;
  readonly peerTls: Pick<TlsMaterial, "revokedSerials" | "alsoRevoke"> | undefined;
}

/** The revocations in a host's own files. */
export class OwnRevocations {
  readonly #parts: RevokingParts;
  #last: { sources: readonly unknown[]; lists: RevocationLists; digest: string } | undefined;

  constructor(parts: RevokingParts) {
    this.#parts = parts;
  }

  /** `digest` is empty if there are none. */
  get current(): { readonly lists: RevocationLists; readonly digest: string } {
    const { secret, clientTls, peerTls } = this.#parts;
    const sources = [secret?.file, clientTls?.revokedSerials, peerTls?.revokedSerials];
    if (this.#last?.sources.every((source, at) => source === sources[at])) return this.#last;
    const { current, next, previous, revokedSerials = [], revokedNames = [] } = secret?.file ?? {};
    const revoked = {
      serials: [...revokedSerials],
      names: Array.from(revokedNames, ([name, count]) => ({ name, count })),
      client: [...(clientTls?.revokedSerials ?? [])],
      peer: [...(peerTls?.revokedSerials ?? [])],
    };
    const secretIds = [current, next, previous].flatMap((one) => one?.id ?? []);
    const lists = { secretIds, ...revoked };
    const isEmpty = Object.values(revoked).every((list) => list.length === 0);
    this.#last = { sources, lists, digest: isEmpty ? "" : fingerprint(lists) };
    return this.#last;
  }
}

export interface SharedRevocationsOptions extends RevokingParts {
  readonly path: string;
  readonly disk: Disk;
  readonly logger: Pick<Logger, "info" | "warn">;
}

export class SharedRevocations {
  readonly #options: SharedRevocationsOptions;
  #learned: readonly Learned[] = [];
  #saving: Promise<void> = Promise.resolve();

  private constructor(options: SharedRevocationsOptions) {
    this.#options = options;
  }

  /** Enforces the lists that an earlier run saved. Never rejects: the peers send them again. */
  static async open(options: SharedRevocationsOptions): Promise<SharedRevocations> {
    const { path, disk, logger } = options;
    const shared = new SharedRevocations(options);
    try {
      const saved = parseAs(SAVED, (await readWhole(disk, path))?.toString() ?? "[]");
      if (saved === undefined) throw new Error("it is not a list of revocations");
      shared.#enforce(saved);
    } catch (error) {
      logger.warn("cannot read the other hosts' revocations", { path, error: errorText(error) });
    }
    return shared;
  }

  /** Fetches the lists of `host` if `digest` says that they have changed. */
  async learn(host: string, digest: string, get: (path: string) => Promise<string>): Promise<void> {
    if (digest === (this.#learned.find((one) => one.host === host)?.digest ?? "")) return;
    const lists = digest === "" ? undefined : parseAs(LISTS, await get(REVOCATIONS_PATH));
    if (digest !== "" && lists === undefined) throw new Error("its revocations cannot be read");
    const others = this.#learned.filter((one) => one.host !== host);
    this.#change(lists === undefined ? others : [...others, { host, digest, lists }]);
    this.#options.logger.info("enforcing the revocations of another host", { host });
  }

  /** Drops the lists of hosts that have left, once this host's own files have all of them. */
  keepOnly(hosts: readonly string[]): void {
    const kept = this.#learned.filter(
      ({ host, lists }) =>
        hosts.includes(host) || Object.values(this.#lacking(lists)).flat().length > 0,
    );
    if (kept.length < this.#learned.length) this.#change(kept);
  }

  findings(name: string): Finding[] {
    const lacking = this.#learned.map(({ host, lists }) => ({ host, by: this.#lacking(lists) }));
    return (["--cluster-secret-file", "--client-crl-file", "--peer-crl-file"] as const).flatMap(
      (file) => {
        const from = lacking.filter(({ by }) => by[file].length > 0);
        const { size: count } = new Set(from.flatMap(({ by }) => by[file]));
        const hosts = from.map(({ host }) => host);
        return count === 0 ? [] : diagnose("revocations-missing", { name, file, count, hosts });
      },
    );
  }

  /** Resolves when the last change is on disk. */
  saved(): Promise<void> {
    return this.#saving;
  }

  /** The revocations of `lists` that each of this host's files lacks. */
  #lacking({ secretIds, serials, names, client, peer }: RevocationLists) {
    const { secret, clientTls, peerTls } = this.#options;
    const { file } = secret ?? {};
    const ofSecret =
      file === undefined || !secretIds.includes(file.current.id)
        ? []
        : [
            ...serials.filter((serial) => !file.revokedSerials.has(serial)),
            ...names.flatMap(({ name, count }) =>
              (file.revokedNames.get(name) ?? 0) < count ? name : [],
            ),
          ];
    return {
      "--cluster-secret-file": ofSecret,
      "--client-crl-file": client.filter((one) => clientTls?.revokedSerials.has(one) === false),
      "--peer-crl-file": peer.filter((one) => peerTls?.revokedSerials.has(one) === false),
    };
  }

  #change(learned: readonly Learned[]): void {
    const { path, disk, logger } = this.#options;
    this.#enforce(learned);
    const save = (): Promise<void> =>
      learned.length === 0
        ? disk.remove(path).catch(ignoring("ENOENT"))
        : writeWhole(disk, path, Buffer.from(JSON.stringify(learned)));
    this.#saving = this.#saving.then(save).catch((error: unknown) => {
      logger.warn("cannot save the other hosts' revocations", { path, error: errorText(error) });
    });
  }

  #enforce(learned: readonly Learned[]): void {
    const { secret, clientTls, peerTls } = this.#options;
    this.#learned = learned;
    const all = learned.map(({ lists }) => lists);
    clientTls?.alsoRevoke(new Set(all.flatMap(({ client }) => client)));
    peerTls?.alsoRevoke(new Set(all.flatMap(({ peer }) => peer)));
    if (secret === undefined) return;
    secret.learned = all.map(({ secretIds, serials, names }) => ({
      secretIds,
      revokedSerials: new Set(serials),
      revokedNames: new Map(names.map(({ name, count }) => [name, count])),
    }));
  }
}
