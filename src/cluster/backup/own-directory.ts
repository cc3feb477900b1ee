/**
 * Chooses a member's backup directory, and leaves it when a copy of the cluster writes there too.
 *
 * A cloned machine, or a data directory that was put back from a copy, has the same incarnation and
 * member ID as the original but diverges from its log. The two logs must never form one chain, nor
 * expire each other's files. So a member compares what it lists with its own log: at startup,
 * before it writes or removes a file, and regularly. Whichever process finds the other's files
 * continues in a new history (directory-names.ts), and a restore asks which history to use.
 */
import { formatId } from "#datadir";
import { type Chain, readChain } from "./chain.ts";
import { historyOf, memberIdOf, nameHistory, readHistoryName } from "./directory-names.ts";
import { DirectoryLeft } from "./errors.ts";
import { joinChains, type MemberChain, readHistory } from "./history.ts";
import { type Choice, choose, type FoundHistory } from "./history-choice.ts";
import { findLaterIncarnations } from "./later-incarnations.ts";
import { CHECK_MS, INCARNATION_WAIT_MS, listedAfter, SURVEY_MS } from "./limits.ts";
import { lastIndexOf, LogMatcher } from "./log-match.ts";
import { writeMarker } from "./marker-files.ts";
import type { BackupMetrics, BackupParts, BackupSettings } from "./types.ts";

/** After this long without a write, the next one is preceded by a listing of all members' files. */
const PAUSE_MS = 15_000;

type Parts = Pick<BackupParts, "source" | "location" | "clock" | "entropy" | "logger"> & {
  readonly settings: Pick<BackupSettings, "hasOneUploader">;
};

/** How long a survey of all histories holds, unless the location's directories change. */
const SURVEY_HOLDS_MS = {
  /** Another history of this incarnation has a directory, and no file in it yet. */
  awaitingFiles: 0,
  /** A directory is new, a copy's backups are there, or the histories could not be compared. */
  unsettled: SURVEY_MS,
  settled: Infinity,
};
type Outlook = keyof typeof SURVEY_HOLDS_MS;

interface Listed extends FoundHistory {
  readonly chains: readonly MemberChain[];
}

export class OwnDirectory {
  /** The member's revision when it had started. */
  readonly startRevision: number;
  readonly #parts: Parts;
  readonly #metrics: Pick<BackupMetrics, "divergence">;
  readonly #matcher: LogMatcher;
  readonly #startMs: number;
  #incarnation = "";
  #choice: Choice = { state: "unchosen" };
  /** The last listing of the location's root. */
  #root = { names: "", atMs: Number.NEGATIVE_INFINITY };
  #surveyed: { readonly outlook: Outlook; readonly atMs: number } = { outlook: "settled", atMs: 0 };
  #claimedMs = Number.NEGATIVE_INFINITY;

  /** Create it when the member has published its attributes, and so has replayed its log. */
  constructor(parts: Parts, metrics: Pick<BackupMetrics, "divergence">) {
    const { applied, revision } = parts.source.position;
    this.startRevision = revision;
    this.#parts = parts;
    this.#metrics = metrics;
    this.#matcher = new LogMatcher(parts.source, parts.location, applied.index);
    this.#startMs = parts.clock.monotonicMs();
  }

  /**
   * The name of the directory to use now, which may not exist yet. Undefined if it is too early to
   * tell. Call it about once a second.
   */
  async update(): Promise<string | undefined> {
    const { source, clock, location } = this.#parts;
    const nowMs = clock.monotonicMs();
    const isWaiting = nowMs - this.#startMs < INCARNATION_WAIT_MS;
    if (source.incarnation === undefined && isWaiting) return undefined;
    const incarnation = source.incarnation ?? formatId(source.clusterId);
    if (incarnation !== this.#incarnation) this.#choice = { state: "unchosen" };
    this.#incarnation = incarnation;
    if (this.#choice.state === "using" && nowMs - this.#root.atMs < CHECK_MS) return this.#inUse;
    const { directories } = await location.store.list("");
    const isChanged = directories.join() !== this.#root.names;
    const isDue = nowMs - this.#surveyed.atMs >= SURVEY_HOLDS_MS[this.#surveyed.outlook];
    if (this.#choice.state !== "using" || isChanged || isDue) {
      this.#surveyed = { outlook: await this.#survey(directories, isChanged), atMs: nowMs };
    }
    this.#root = { names: directories.join(), atMs: nowMs };
    return this.#inUse;
  }

  /** Throws DirectoryLeft unless the member may still use `directory`. */
  require(directory: string): void {
    if (this.#inUse !== directory) throw new DirectoryLeft();
  }

  /** Rejects with DirectoryLeft if `found`, a listing of its history, has diverged. */
  async compare(directory: string, found: readonly MemberChain[]): Promise<void> {
    const match = await this.#matcher.match(found);
    if (match === "diverged" && this.#choice.state === "using" && this.#inUse === directory) {
      this.#choice = { ...this.#choice, state: "diverged" };
    }
    this.require(directory);
  }

  /**
   * Lists the history as `readHistory` does, and compares it. `chain` is what the member continues:
   * all members' files if they take turns to upload, and otherwise its own.
   */
  async read(
    directory: string,
    { isWanted, after }: { isWanted?: (memberId: bigint) => boolean; after?: string } = {},
  ): Promise<{ found: MemberChain[]; chain: Chain }> {
    const { location, settings } = this.#parts;
    const found = await readHistory(location.store, directory, isWanted, after);
    await this.compare(directory, found);
    const continued = settings.hasOneUploader === true ? found : found.slice(0, 1);
    return { found, chain: joinChains(continued.map(({ chain }) => chain)) };
  }

  /**
   * Call it before writing the file at `path`, which ends at `lastIndex`. Lists the
   * recent files, and rejects with DirectoryLeft if some are a copy's.
   */
  async claim(directory: string, path: string, lastIndex: number): Promise<void> {
    const { source, location, clock } = this.#parts;
    this.require(directory);
    const after = listedAfter(clock.wallMs() - CHECK_MS);
    const nowMs = clock.monotonicMs();
    // Only a history that stood still can have been continued by a copy of another member.
    if (nowMs - this.#claimedMs > PAUSE_MS) {
      await this.read(directory, { after });
    } else {
      const chain = await readChain(location.store, directory, after);
      await this.compare(directory, [{ memberId: source.id, name: directory, chain }]);
    }
    this.#claimedMs = nowMs;
    this.#matcher.willWrite(path, lastIndex);
  }

  /**
   * If the cluster was backed up before it had an incarnation, records in `directory` that it
   * continues those backups. A restore would otherwise take them for another cluster's.
   */
  async linkToEarlier(directory: string): Promise<void> {
    const { source, location } = this.#parts;
    if (source.incarnation === undefined) return;
    const incarnation = formatId(source.clusterId);
    const found = await this.#list(incarnation, (await location.store.list("")).directories);
    for (const { number, match } of found ?? []) {
      if (match !== "same" && match !== "plausible") continue;
      const history = nameHistory({ incarnation, number });
      await writeMarker(location.store, directory, { relation: "continues", history });
    }
  }

  get #inUse(): string | undefined {
    if (this.#choice.state !== "using") return undefined;
    const { number } = this.#choice;
    return this.#directoryIn(nameHistory({ incarnation: this.#incarnation, number }));
  }

  /** Chooses the history and reports the others, unless they cannot be compared yet. */
  async #survey(directories: readonly string[], isChanged: boolean): Promise<Outlook> {
    const { source, entropy } = this.#parts;
    const incarnation = this.#incarnation;
    const found = await this.#list(incarnation, directories);
    if (found === undefined) {
      return this.#surveyed.outlook === "awaitingFiles" ? "awaitingFiles" : "unsettled";
    }
    const { number } = (this.#choice = choose(this.#choice, found, entropy));
    const nameOf = (one: { number: number }): string => nameHistory({ ...one, incarnation });
    const siblings = found.filter((one) => one.number !== number).map(nameOf);
    const listed = [...historiesIn(directories)].map((name) => ({
      name,
      ...readHistoryName(name),
    }));
    const foreign = listed
      .filter((one) => ![incarnation, formatId(source.clusterId)].includes(one.incarnation))
      .map(({ name }) => name);
    const own = found.find((one) => one.number === number)?.chains ?? [];
    const others = [...siblings, ...(await findLaterIncarnations(this.#parts, own, foreign))];
    this.#report(nameOf({ number }), others);
    const known = [number, ...found.map((one) => one.number)];
    if (listed.some((one) => one.incarnation === incarnation && !known.includes(one.number))) {
      return "awaitingFiles";
    }
    return isChanged || others.length > 0 ? "unsettled" : "settled";
  }

  #report(history: string, otherHistories: readonly string[]): void {
    const { location, logger } = this.#parts;
    const patternOf = (name: string): string => `${location.store.describe(name)}-*`;
    const [own, others] = [patternOf(history), otherHistories.map(patternOf)];
    const divergence = others.length === 0 ? undefined : { own, others };
    if (divergence && JSON.stringify(divergence) !== JSON.stringify(this.#metrics.divergence)) {
      logger.warn(
        "another copy of this cluster has written to the backup location; stop the copy that is not in use, and move its backups out of the location",
        { "own-backups": own, "other-backups": others.join(", ") },
      );
    }
    this.#metrics.divergence = divergence;
  }

  /** The histories of `incarnation` that have files. Undefined if one cannot be compared yet. */
  async #list(incarnation: string, directories: readonly string[]): Promise<Listed[] | undefined> {
    const { source, location } = this.#parts;
    const found: Listed[] = [];
    for (const history of historiesIn(directories)) {
      const id = readHistoryName(history);
      if (id.incarnation !== incarnation) continue;
      const chains = await readHistory(location.store, this.#directoryIn(history));
      const lastIndex = lastIndexOf(chains);
      if (lastIndex === 0) continue;
      const match = await this.#matcher.match(chains);
      if (match === undefined) return undefined;
      const hasOwnFiles = lastIndexOf(chains.filter(({ memberId }) => memberId === source.id)) > 0;
      found.push({ number: id.number, match, lastIndex, hasOwnFiles, chains });
    }
    return found;
  }

  #directoryIn(history: string): string {
    return `${history}-${formatId(this.#parts.source.id)}`;
  }
}

function historiesIn(directories: readonly string[]): Set<string> {
  return new Set(directories.filter((name) => memberIdOf(name) !== undefined).map(historyOf));
}
