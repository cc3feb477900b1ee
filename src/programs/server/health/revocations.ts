/**
 * Makes a revocation on one host take effect on all. Each member keeps the lists that it last got
 * from each other host, also across restarts, and refuses what any of them revokes. It passes on
 * its own files' lists and those of hosts that have left, but no others. So a revocation ends when
 * it has been taken out of every file, and does not end when its host is lost.
 */
import { errorText, ignoring } from "#base";
import { readWhole, writeWhole } from "#datadir";
import { REVOCATIONS_PATH, type Sender } from "#health";
import type { TlsMaterial } from "#host";
import type { ClusterSecret } from "#host/pki";
import type { Disk, Logger } from "#io";
import { diagnose, type Finding } from "#runbook";
import { array, count, type Infer, object, parseAs, string } from "#schema";
import { fingerprint } from "./fingerprints.ts";

/** Most names and serial numbers that a finding lists. */
const NAMED_MAX = 5;
const FILES = ["--cluster-secret-file", "--client-crl-file", "--peer-crl-file"] as const;

/** What the files of the host with the name `host` revoke. */
type Lists = Infer<typeof LISTS>;
const LISTS = object({
  host: string,
  /** The secrets in the secret file, to whose certificates `serials` and `names` apply. */
  secretIds: array(string),
  serials: array(string),
  names: array(object({ name: string, count })),
  /** The serial numbers in --client-crl-file and --peer-crl-file. */
  client: array(string),
  peer: array(string),
});
/** `sender` is a host's peer URLs, since names need not be unique. */
const SAVED = array(object({ sender: string, digest: string, lists: array(LISTS) }));
type Learned = Infer<typeof SAVED>[number];

/** What a host tells the others. `digest` is empty if there are no lists. */
export interface Published {
  readonly lists: readonly Lists[];
  readonly digest: string;
}

export interface RevokingParts {
  readonly name: string;
  readonly secret: Pick<ClusterSecret, "file" | "learned"> | undefined;
  readonly clientTls: Pick<TlsMaterial, "revokedSerials" | "alsoRevoke"> | undefined;
  readonly peerTls: Pick<TlsMaterial, "revokedSerials" | "alsoRevoke"> | undefined;
}

/** The revocations in a host's own files. */
export class OwnRevocations {
  readonly #parts: RevokingParts;
  #last: (Published & { readonly sources: readonly unknown[] }) | undefined;

  constructor(parts: RevokingParts) {
    this.#parts = parts;
  }

  get published(): Published {
    const { name: host, secret, clientTls, peerTls } = this.#parts;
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
    const isEmpty = Object.values(revoked).every((list) => list.length === 0);
    const lists = isEmpty ? [] : [{ host, secretIds, ...revoked }];
    this.#last = { sources, lists, digest: isEmpty ? "" : fingerprint(lists) };
    return this.#last;
  }
}

/** What one host's files revoke. A port without TLS has no list. */
interface Holdings {
  readonly secretId: string | undefined;
  readonly serials: ReadonlySet<string>;
  readonly names: ReadonlyMap<string, number>;
  readonly client: ReadonlySet<string> | undefined;
  readonly peer: ReadonlySet<string> | undefined;
}

/** The revocations of `lists` that each of a host's files lacks. */
function lacking(lists: Lists, has: Holdings): Record<(typeof FILES)[number], string[]> {
  const { secretIds, serials, names, client, peer } = lists;
  const ofSecret = [
    ...serials.filter((serial) => !has.serials.has(serial)),
    ...names.flatMap(({ name, count }) => ((has.names.get(name) ?? 0) < count ? name : [])),
  ];
  return {
    "--cluster-secret-file": secretIds.includes(has.secretId ?? "") ? ofSecret : [],
    "--client-crl-file": client.filter((one) => has.client?.has(one) === false),
    "--peer-crl-file": peer.filter((one) => has.peer?.has(one) === false),
  };
}

/** `like` stands in for what the lists do not say: which files the host has. */
function holdingsOf(lists: Lists | undefined, like: Holdings): Holdings {
  return {
    secretId: lists === undefined ? like.secretId : lists.secretIds[0],
    serials: new Set(lists?.serials),
    names: new Map(lists?.names.map((one) => [one.name, one.count])),
    client: like.client && new Set(lists?.client),
    peer: like.peer && new Set(lists?.peer),
  };
}

interface Compared {
  readonly name: string;
  /** Undefined if the host revokes nothing. */
  readonly lists: Lists | undefined;
  readonly has: Holdings;
}

/** What a host lacks of `all`. Only root learns which certificates they are. */
function missingFrom(
  { name, lists, has }: Compared,
  all: readonly Lists[],
  isRoot: boolean,
): Finding[] {
  const compared = all.map((other) => ({ other, by: lacking(other, has) }));
  return FILES.flatMap((file) => {
    const from = compared.filter(({ by }) => by[file].length > 0);
    const missing = [...new Set(from.flatMap(({ by }) => by[file]))];
    if (missing.length === 0) return [];
    const hosts = [...new Set(from.map(({ other }) => other.host))];
    const revoked = missing.slice(0, isRoot ? NAMED_MAX : 0);
    const hasOwn = from.some(
      ({ other }) => lists !== undefined && lacking(lists, holdingsOf(other, has))[file].length > 0,
    );
    const facts = { name, file, count: missing.length, hosts, revoked };
    return diagnose("revocations-missing", { ...facts, ...(hasOwn && { hasOwn }) });
  });
}

export interface SharedRevocationsOptions extends RevokingParts {
  readonly path: string;
  readonly disk: Disk;
  readonly logger: Pick<Logger, "info" | "warn">;
}

export class SharedRevocations {
  readonly #options: SharedRevocationsOptions;
  readonly #own: OwnRevocations;
  #learned: readonly Learned[] = [];
  /** The senders that are still in the cluster; undefined until that is known. */
  #present: readonly string[] | undefined;
  #saving: Promise<void> = Promise.resolve();

  private constructor(options: SharedRevocationsOptions) {
    this.#options = options;
    this.#own = new OwnRevocations(options);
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

  get published(): Published {
    const own = this.#own.published;
    const left = this.#learned.filter((one) => this.#hasLeft(one));
    if (left.length === 0) return own;
    const all = [own, ...left];
    return {
      lists: all.flatMap(({ lists }) => lists),
      digest: fingerprint(all.map((one) => one.digest)),
    };
  }

  /** Fetches a host's lists if `digest` says that they have changed. */
  async learn(digest: string, { peerUrls, get }: Sender): Promise<void> {
    const sender = peerUrls.join();
    if (digest === (this.#learned.find((one) => one.sender === sender)?.digest ?? "")) return;
    const lists = digest === "" ? [] : parseAs(array(LISTS), await get(REVOCATIONS_PATH));
    if (lists === undefined) throw new Error("its revocations cannot be read");
    const others = this.#learned.filter((one) => one.sender !== sender);
    this.#change(digest === "" ? others : [...others, { sender, digest, lists }]);
    this.#options.logger.info("another host's revocations have changed", { "peer-urls": peerUrls });
  }

  /** Drops the lists of hosts that have left, once this host's own files have all of them. */
  setHosts(peerUrls: readonly (readonly string[])[]): void {
    this.#present = peerUrls.map((urls) => urls.join());
    const isLacking = (lists: Lists): boolean =>
      Object.values(lacking(lists, this.#holdings)).flat().length > 0;
    const kept = this.#learned.filter((one) => !this.#hasLeft(one) || one.lists.some(isLacking));
    if (kept.length < this.#learned.length) this.#change(kept);
  }

  /** What this host's files lack. */
  findings(isRoot: boolean): Finding[] {
    const others = this.#learned.flatMap(({ lists }) => lists);
    const [lists] = this.#own.published.lists;
    return missingFrom({ name: this.#options.name, lists, has: this.#holdings }, others, isRoot);
  }

  /** What the files of a standby that has just reported lack. It fetches no lists itself. */
  findingsOf(name: string, peerUrls: readonly string[], isRoot: boolean): Finding[] {
    const [lists] = this.#learned.find(({ sender }) => sender === peerUrls.join())?.lists ?? [];
    const has = holdingsOf(lists, this.#holdings);
    return missingFrom({ name, lists, has }, this.#own.published.lists, isRoot);
  }

  /** Resolves when the last change is on disk. */
  saved(): Promise<void> {
    return this.#saving;
  }

  #hasLeft({ sender }: Learned): boolean {
    return this.#present?.includes(sender) === false;
  }

  get #holdings(): Holdings {
    const { secret, clientTls, peerTls } = this.#options;
    const { current, revokedSerials, revokedNames } = secret?.file ?? {};
    return {
      secretId: current?.id,
      serials: revokedSerials ?? new Set(),
      names: revokedNames ?? new Map(),
      client: clientTls?.revokedSerials,
      peer: peerTls?.revokedSerials,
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
    const all = learned.flatMap(({ lists }) => lists);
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
