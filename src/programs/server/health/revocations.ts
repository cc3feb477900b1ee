/**
 * Makes a certificate revocation on one host take effect on all hosts. Each member saves the latest
 * revocation lists from every other host (their "sender"), and refuses a certificate that any list
 * revokes. A member shares only the lists in its own files and those of hosts that have left. As a
 * result, a revocation ends once it is removed from every host's file, but survives the loss of the
 * host that made it.
 *
 * A mistaken revocation must be reversible even if its sender is unreachable:
 * - An entry that is removed from this host's file is also removed from that sender's saved list.
 * - Without a leader, only this host's file applies to peers, because the saved lists may be what
 *   prevents the members from connecting.
 */
import { errorText, ignoring } from "#base";
import { readWhole, writeWhole } from "#datadir";
import {
  type RevocationState,
  revocationStateOf,
  lacking,
  type Lists,
  LISTS,
  missingFrom,
  REVOCATIONS_PATH,
  type Sender,
} from "#exchange";
import type { TlsMaterial } from "#host";
import type { ClusterSecret } from "#host/pki";
import type { Disk, Logger } from "#io";
import type { Finding } from "#runbook";
import { array, type Infer, object, parseAs, string } from "#schema";
import { fingerprint } from "./fingerprints.ts";

/**
 * The maximum number of times that a name can be revoked. The count is stored in 16 bits of a
 * certificate's serial number.
 */
const NAME_REVOCATIONS_MAX = 0x10000;

/**
 * The saved revocation lists of other hosts. `sender` identifies a host by its peer URLs, since
 * names need not be unique.
 */
const SAVED = array(
  object({
    sender: string,
    digest: string,
    lists: array(LISTS),
    /** The revocations in `lists` that are, or once were, also in this host's files. */
    shared: array(string).optional(),
  }),
);
type Learned = Infer<typeof SAVED>[number];

/**
 * A prefix for the digest of another host's saved revocation lists, added when this host removes
 * entries from them. The digest then differs from the one that the other host reports, so the lists
 * are fetched again.
 */
const EDITED = "edited";

/**
 * Returns `lists` with only the revocations for which `keeps` returns true. `keeps` receives each
 * revocation as a string, such as "serial 1f".
 */
function filtered(lists: Lists, keeps: (entry: string) => boolean): Lists {
  return {
    ...lists,
    serials: lists.serials.filter((serial) => keeps(`serial ${serial}`)),
    names: lists.names.flatMap(({ name, count }) => {
      // A name has an entry for each time that it was revoked.
      let kept = Math.min(count, NAME_REVOCATIONS_MAX);
      while (kept > 0 && !keeps(`name ${kept} ${name}`)) kept -= 1;
      return kept > 0 ? { name, count: kept } : [];
    }),
    client: lists.client.filter((serial) => keeps(`client ${serial}`)),
    peer: lists.peer.filter((serial) => keeps(`peer ${serial}`)),
  };
}

function entriesOf(all: readonly Lists[]): Set<string> {
  const entries = new Set<string>();
  const note = (entry: string): false => {
    entries.add(entry);
    return false;
  };
  for (const lists of all) filtered(lists, note);
  return entries;
}

/**
 * Records in `learned.shared` which of another host's revocations are also in `own`, the
 * revocations in this host's files. Returns `learned` itself if nothing changes.
 */
function withShared(learned: Learned, own: ReadonlySet<string>): Learned {
  const before = new Set(learned.shared);
  const shared = [...entriesOf(learned.lists)].filter((one) => own.has(one) || before.has(one));
  const isSame = shared.length === before.size && shared.every((one) => before.has(one));
  return isSame ? learned : { ...learned, shared };
}

/**
 * Updates the saved revocations of a host that has just responded, and so has confirmed them.
 *
 * If this host's files (`own`) no longer have one of them, it is removed from `shared`. That keeps
 * it in force if the other host later becomes unreachable, because `withoutUndone` lifts only
 * revocations that are in `shared`. Revocations of peer certificates stay in `shared`, since they
 * may be what makes that host unreachable.
 */
function asConfirmed(learned: Learned, own: ReadonlySet<string>): Learned {
  const shared = learned.shared?.filter((entry) => own.has(entry) || entry.startsWith("peer "));
  return shared?.length === learned.shared?.length ? learned : { ...learned, shared };
}

function withoutUndone(learned: Learned, own: ReadonlySet<string>): Learned {
  const undone = new Set(learned.shared?.filter((entry) => !own.has(entry)));
  if (undone.size === 0) return learned;
  const lists = learned.lists.map((one) => filtered(one, (entry) => !undone.has(entry)));
  return { ...learned, lists, digest: `${EDITED} ${fingerprint(lists)}` };
}

/** The revocation lists that a host shares with the others. `digest` is empty if there are none. */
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

export interface SharedRevocationsOptions extends RevokingParts {
  readonly path: string;
  readonly disk: Disk;
  readonly logger: Pick<Logger, "info" | "warn">;
}

export class SharedRevocations {
  readonly #options: SharedRevocationsOptions;
  readonly #own: OwnRevocations;
  #learned: readonly Learned[] = [];
  /**
   * The peer URLs of the hosts in the cluster, one string per host. Undefined before `setHosts`.
   */
  #present: readonly string[] | undefined;
  /** The hosts that have responded since the last polling round ended, by their peer URLs. */
  readonly #heard = new Set<string>();
  /**
   * The number of consecutive polling rounds without a leader. A single one may be just an
   * election. The count starts at 1, since there is no leader at startup.
   */
  #roundsWithoutLeader = 1;
  /** The inputs of the last comparison in `endRound`, which is skipped while they are unchanged. */
  #compared: readonly unknown[] = [];
  #saving: Promise<void> = Promise.resolve();

  private constructor(options: SharedRevocationsOptions) {
    this.#options = options;
    this.#own = new OwnRevocations(options);
  }

  /**
   * Loads and enforces the lists that an earlier run saved. Never rejects: if they cannot be read,
   * the peers send them again.
   */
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
    const known = this.#learned.find((one) => one.sender === sender);
    this.#heard.add(sender);
    if (digest === (known?.digest ?? "")) return;
    const lists = digest === "" ? [] : parseAs(array(LISTS), await get(REVOCATIONS_PATH));
    if (lists === undefined) throw new Error("its revocations cannot be read");
    const others = this.#learned.filter((one) => one.sender !== sender);
    const own = entriesOf(this.#own.published.lists);
    const fetched = withShared({ ...known, sender, digest, lists }, own);
    this.#change(digest === "" ? others : [...others, fetched]);
    this.#options.logger.info("another host's revocations have changed", { "peer-urls": peerUrls });
  }

  /**
   * Ends a polling round: notes whether there is a leader, and reconciles the saved lists with this
   * host's files. Call it after all hosts were asked, and before `setHosts`.
   */
  endRound(hasLeader: boolean): void {
    const didApply = this.#appliesToPeers;
    this.#roundsWithoutLeader = hasLeader ? 0 : this.#roundsWithoutLeader + 1;
    if (didApply !== this.#appliesToPeers) this.#enforce(this.#learned);
    const heard = [...this.#heard].sort();
    this.#heard.clear();
    const inputs = [this.#own.published, this.#learned, heard.join(" ")];
    if (inputs.every((input, at) => input === this.#compared[at])) return;
    this.#compared = inputs;
    const own = entriesOf(this.#own.published.lists);
    const learned = this.#learned.map((one) =>
      withShared(heard.includes(one.sender) ? asConfirmed(one, own) : withoutUndone(one, own), own),
    );
    if (learned.some((one, at) => one !== this.#learned[at])) this.#change(learned);
  }

  /**
   * Records which hosts are in the cluster. The lists of a host that has left are dropped once this
   * host's own files contain all of their revocations.
   */
  setHosts(peerUrls: readonly (readonly string[])[]): void {
    this.#present = peerUrls.map((urls) => urls.join());
    const isLacking = (lists: Lists): boolean =>
      Object.values(lacking(lists, this.#revocationState)).flat().length > 0;
    const kept = this.#learned.filter((one) => !this.#hasLeft(one) || one.lists.some(isLacking));
    if (kept.length < this.#learned.length) this.#change(kept);
  }

  /** Reports the revocations that other hosts have and this host's files lack. */
  findings(isRoot: boolean): Finding[] {
    const others = this.#learned.flatMap(({ lists }) => lists);
    const [lists] = this.#own.published.lists;
    return missingFrom(
      { name: this.#options.name, lists, has: this.#revocationState },
      others,
      isRoot,
    );
  }

  /**
   * Reports the revocations that a standby's files lack, since a standby does not fetch lists
   * itself.
   */
  findingsOf(name: string, peerUrls: readonly string[], isRoot: boolean): Finding[] {
    const [lists] = this.#learned.find(({ sender }) => sender === peerUrls.join())?.lists ?? [];
    const has = revocationStateOf(lists, this.#revocationState);
    return missingFrom({ name, lists, has }, this.#own.published.lists, isRoot);
  }

  /** Resolves when the last change is on disk. */
  saved(): Promise<void> {
    return this.#saving;
  }

  get #appliesToPeers(): boolean {
    return this.#roundsWithoutLeader < 2;
  }

  #hasLeft({ sender }: Learned): boolean {
    return this.#present?.includes(sender) === false;
  }

  get #revocationState(): RevocationState {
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
    peerTls?.alsoRevoke(new Set(this.#appliesToPeers ? all.flatMap(({ peer }) => peer) : []));
    if (secret === undefined) return;
    secret.learned = all.map(({ secretIds, serials, names }) => ({
      secretIds,
      revokedSerials: new Set(serials),
      revokedNames: new Map(names.map(({ name, count }) => [name, count])),
    }));
  }
}
