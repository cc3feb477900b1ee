/**
 * Chooses a member's backup directory, and leaves it when a copy of the cluster writes there too.
 *
 * A cloned machine, or a data directory that was put back from a copy, has the same incarnation and
 * member ID as the original but its log forks from the original's log. The two logs must never form
 * one chain, nor expire each other's files. So a member compares what it lists with its own log: at
 * startup, before it writes or removes a file, and regularly. Whichever process finds the other's
 * files continues in a new timeline (directory-names.ts), and a restore asks which timeline to use.
 */
import { formatId } from "#datadir";
import { coverage, isWithout } from "#lineage";
import { type Chain, endOf, readChain } from "../location/chain.ts";
import {
  timelineOf,
  memberIdOf,
  nameTimeline,
  readTimelineName,
} from "../format/directory-names.ts";
import { DirectoryLeft } from "../errors.ts";
import { joinChains, type MemberChain, readTimeline } from "./timeline.ts";
import { type Choice, choose, type FoundTimeline, type Match } from "./timeline-choice.ts";
import { CHECK_MS, INCARNATION_WAIT_MS, listedAfter, SCAN_PERIOD_MS } from "../limits.ts";
import { readLineage } from "../location/lineage-files.ts";
import { lastIndexOf, LogMatcher } from "./log-match.ts";
import { writeMarker } from "../location/marker-files.ts";
import { OtherTimelines } from "./other-timelines.ts";
import type { BackupMetrics, BackupParts, BackupSettings } from "../types.ts";

/**
 * If the member has written no file for this long, it lists all members' files before it writes the
 * next one.
 */
const PAUSE_MS = 15_000;

type Parts = Pick<
  BackupParts,
  "source" | "location" | "clock" | "entropy" | "logger" | "relations" | "movedAtIndex"
> & {
  readonly settings: Pick<BackupSettings, "hasOneUploader">;
};

/** How long a scan of all timelines stays valid, unless the location's directories change. */
const SCAN_VALID_MS = {
  /** Another timeline of this incarnation has a directory, and no file in it yet. */
  awaitingFiles: 0,
  /**
   * A directory is new, a copy of the cluster has backups there, or the timelines could not be
   * compared.
   */
  unsettled: SCAN_PERIOD_MS,
  settled: Infinity,
};
type Outlook = keyof typeof SCAN_VALID_MS;

interface Listed extends FoundTimeline {
  readonly chains: readonly MemberChain[];
}

export class OwnDirectory {
  readonly #parts: Parts;
  readonly #others: OtherTimelines;
  readonly #matcher: LogMatcher;
  readonly #startMs: number;
  #incarnation = "";
  #choice: Choice = { state: "unchosen" };
  /** The last listing of the location's root. */
  #root = { names: "", atMs: Number.NEGATIVE_INFINITY };
  #scanned: { readonly outlook: Outlook; readonly atMs: number } = { outlook: "settled", atMs: 0 };
  #claimedMs = Number.NEGATIVE_INFINITY;

  /**
   * The member must have replayed its log first, because the applied index read here tells its
   * earlier backups from those of a clone. Wait until it has published its attributes.
   */
  constructor(parts: Parts, metrics: Pick<BackupMetrics, "timelineConflict">) {
    const { applied } = parts.source.position;
    this.#parts = parts;
    this.#others = new OtherTimelines(parts, metrics);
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
    this.#others.review();
    if (this.#choice.state === "using" && nowMs - this.#root.atMs < CHECK_MS) return this.#inUse;
    const { directories } = await location.store.list("");
    const isChanged = directories.join() !== this.#root.names;
    const isDue = nowMs - this.#scanned.atMs >= SCAN_VALID_MS[this.#scanned.outlook];
    if (this.#choice.state !== "using" || isChanged || isDue) {
      this.#scanned = { outlook: await this.#scan(directories, isChanged), atMs: nowMs };
    }
    if (this.#choice.state === "using") await this.#others.check(directories);
    this.#root = { names: directories.join(), atMs: nowMs };
    return this.#inUse;
  }

  /** Throws DirectoryLeft unless the member may still use `directory`. */
  require(directory: string): void {
    if (this.#inUse !== directory) throw new DirectoryLeft();
  }

  /** Rejects with DirectoryLeft if `found`, a listing of the timeline, has forked from the log. */
  async compare(directory: string, found: readonly MemberChain[]): Promise<void> {
    const match = await this.#matcher.match(found);
    if (match === "forked" && this.#choice.state === "using" && this.#inUse === directory) {
      this.#choice = { ...this.#choice, state: "forked" };
    }
    this.require(directory);
  }

  /**
   * Lists the timeline like `readTimeline`, and compares its files with the member's log. The
   * returned `chain` is the one that new backups extend: all members' files if they take turns to
   * upload, and otherwise only this member's files.
   */
  async read(
    directory: string,
    { isWanted, after }: { isWanted?: (memberId: bigint) => boolean; after?: string } = {},
  ): Promise<{ found: MemberChain[]; chain: Chain }> {
    const { location, settings } = this.#parts;
    const found = await readTimeline(location.store, directory, isWanted, after);
    await this.compare(directory, found);
    const continued = settings.hasOneUploader === true ? found : found.slice(0, 1);
    return { found, chain: joinChains(continued.map(({ chain }) => chain)) };
  }

  /**
   * Call it before writing the file at `path`, which ends at `lastIndex`. Lists the recent files,
   * and rejects with DirectoryLeft if a copy of the cluster wrote any of them.
   */
  async claim(directory: string, path: string, lastIndex: number): Promise<void> {
    const { source, location, clock } = this.#parts;
    this.require(directory);
    const after = listedAfter(clock.wallMs() - CHECK_MS);
    const nowMs = clock.monotonicMs();
    // A clone of another member can only have added to these backups while this member was not
    // writing. So list the other members' directories only after a pause.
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
   * continues those backups. A restore would otherwise mistake them for backups of another cluster.
   */
  async linkToEarlier(directory: string): Promise<void> {
    const { source, location } = this.#parts;
    if (source.incarnation === undefined) return;
    const incarnation = formatId(source.clusterId);
    const found = await this.#list(incarnation, (await location.store.list("")).directories);
    const { unnamedUpTo } = source.lineageRecorder.current;
    for (const { number, match, lastIndex } of found ?? []) {
      // A repaired member lacks the log from that time. Its store then has the writes that were
      // imported from etcd, which a cluster that started empty does not.
      if (match === "forked" || (match === "unknown" && lastIndex > unnamedUpTo)) continue;
      const timeline = nameTimeline({ incarnation, number });
      await writeMarker(location.store, directory, { relation: "continues", timeline });
    }
  }

  get #inUse(): string | undefined {
    if (this.#choice.state !== "using") return undefined;
    const { number } = this.#choice;
    return this.#directoryIn(nameTimeline({ incarnation: this.#incarnation, number }));
  }

  /** Chooses the timeline to write to, unless this incarnation's backups cannot be compared yet. */
  async #scan(directories: readonly string[], isChanged: boolean): Promise<Outlook> {
    const { entropy } = this.#parts;
    const incarnation = this.#incarnation;
    const found = await this.#list(incarnation, directories);
    if (found === undefined) {
      return this.#scanned.outlook === "awaitingFiles" ? "awaitingFiles" : "unsettled";
    }
    const { number } = (this.#choice = choose(this.#choice, found, entropy));
    const own = found.find((one) => one.number === number)?.chains ?? [];
    const directory = this.#directoryIn(nameTimeline({ incarnation, number }));
    this.#others.setOwn(
      directory,
      own.map(({ chain }) => chain),
    );
    const listed = [...timelinesIn(directories)].map(readTimelineName);
    const known = [number, ...found.map((one) => one.number)];
    if (listed.some((one) => one.incarnation === incarnation && !known.includes(one.number))) {
      return "awaitingFiles";
    }
    return isChanged || found.some((one) => one.number !== number) ? "unsettled" : "settled";
  }

  /** Compares the files with the member's log, or with its lineage if the log is inconclusive. */
  async #match(found: readonly MemberChain[]): Promise<Match | undefined> {
    const { source, location, movedAtIndex = -1 } = this.#parts;
    // The log cannot reveal a copy whose original has been stopped or idle since the copy was made.
    const files = found.flatMap(({ chain }) => [...chain.snapshots, ...chain.segments]);
    if (files.some((file) => endOf(file) <= movedAtIndex)) return "forked";
    const match = await this.#matcher.match(found);
    if (match !== "unknown" && match !== "plausible") return match;
    const lineage = await readLineage(
      location.store,
      found.map(({ chain }) => chain),
    );
    const own = source.lineageRecorder.current;
    if (isWithout(own, lineage)) return "forked";
    return match === "unknown" && coverage(own, lineage) === "holds" ? "held" : match;
  }

  /** The timelines of `incarnation` that have files. Undefined if one cannot be compared yet. */
  async #list(incarnation: string, directories: readonly string[]): Promise<Listed[] | undefined> {
    const { source, location } = this.#parts;
    const found: Listed[] = [];
    for (const timeline of timelinesIn(directories)) {
      const id = readTimelineName(timeline);
      if (id.incarnation !== incarnation) continue;
      const chains = await readTimeline(location.store, this.#directoryIn(timeline));
      const lastIndex = lastIndexOf(chains);
      if (lastIndex === 0) continue;
      const match = await this.#match(chains);
      if (match === undefined) return undefined;
      const hasOwnFiles = lastIndexOf(chains.filter(({ memberId }) => memberId === source.id)) > 0;
      found.push({ number: id.number, match, lastIndex, hasOwnFiles, chains });
    }
    return found;
  }

  #directoryIn(timeline: string): string {
    return `${timeline}-${formatId(this.#parts.source.id)}`;
  }
}

function timelinesIn(directories: readonly string[]): Set<string> {
  return new Set(directories.filter((name) => memberIdOf(name) !== undefined).map(timelineOf));
}
