/**
 * Watches a member's backup location for backups of other timelines, such as those of an earlier or
 * cloned cluster. Reports a conflict for each timeline that the running cluster does not supersede.
 * A restore makes the same comparison, so it asks the operator to choose only in the cases that are
 * reported here.
 */
import { errorText, ignoring, shellLine } from "#base";
import { formatId } from "#datadir";
import type { ObjectListing } from "#io";
import { countLacking, coverage, EMPTY_LINEAGE } from "#lineage";
import { type Chain, chainOf, hasFiles, newestFileOf } from "../location/chain.ts";
import { timelineOf, memberIdOf, readTimelineName } from "../format/directory-names.ts";
import { groupByTimeline, linkContinued } from "./incarnations.ts";
import { listedAfter, SCAN_PERIOD_MS } from "../limits.ts";
import { catchUp } from "./log-match.ts";
import { writeMarker } from "../location/marker-files.ts";
import { timelinesOf } from "./read-timelines.ts";
import { type BackupTimeline, ambiguityBetween, uncoveredBy } from "./succession.ts";
import type { BackupMetrics, BackupParts, TimelineConflict } from "../types.ts";

type Parts = Pick<BackupParts, "source" | "location" | "clock" | "logger" | "relations">;

const MESSAGES: Record<TimelineConflict["reason"], string> = {
  unrelated:
    "this cluster started without the data in its backup location; if it lost its data, stop " +
    "it and restore",
  "missing-writes":
    "the backup location holds writes that this cluster lacks; keep those backups, and see " +
    "`holdfast health`",
  copy:
    "another copy of this cluster has written to the backup location; stop the copy that is not " +
    "in use, and move its backups out of the location",
};

export class OtherTimelines {
  readonly #parts: Parts;
  readonly #metrics: Pick<BackupMetrics, "timelineConflict">;
  /** The member's directory, and where the backups of its timeline begin. */
  #own = { directory: "", firstMs: 0, firstRevision: 0 };
  /**
   * The newest file names in each directory of the other timelines. A full listing is needed only
   * when these names change.
   */
  #tails = new Map<string, { readonly after: string; readonly names: string }>();
  #timelines: readonly BackupTimeline[] = [];
  #dueMs = Infinity;

  constructor(parts: Parts, metrics: Pick<BackupMetrics, "timelineConflict">) {
    this.#parts = parts;
    this.#metrics = metrics;
  }

  /**
   * Records the member's backup directory and the files of its own timeline, and lets the next
   * `check` run without delay.
   */
  setOwn(directory: string, chains: readonly Chain[]): void {
    const { clock, source } = this.#parts;
    const [own] = groupByTimeline(chains.filter(hasFiles));
    const { firstMs = clock.wallMs(), firstRevision = source.position.revision } = own ?? {};
    this.#own = { directory, firstMs, firstRevision };
    this.#dueMs = Number.NEGATIVE_INFINITY;
  }

  /**
   * Checks the other timelines for conflicts, if a check is due. `directories` lists every
   * directory in the location. Never rejects, so that the member's backups continue.
   */
  async check(directories: readonly string[]): Promise<void> {
    const { source, location, clock, logger } = this.#parts;
    if (clock.monotonicMs() < this.#dueMs) return;
    try {
      await this.#read(directories.filter((name) => this.#isOther(name)));
      // Report a conflict only after catching up. A member without a quorum may merely lag, or be
      // left over from a cluster that was replaced.
      if (this.#uncovered().length > 0 && !(await catchUp(source))) return;
      this.#report();
      if (directories.includes(this.#own.directory)) await this.#markDescendants();
    } catch (error) {
      const fields = { location: location.store.describe(""), error: errorText(error) };
      logger.warn("cannot check the backups of other timelines", fields);
    }
    this.#dueMs = clock.monotonicMs() + SCAN_PERIOD_MS;
  }

  /**
   * Reevaluates a reported conflict without reading the backup location. The conflict clears once
   * an operator has discarded the other timeline's writes.
   */
  review(): void {
    if (this.#metrics.timelineConflict !== undefined) this.#report();
  }

  #isOther(directory: string): boolean {
    const [timeline, own] = [timelineOf(directory), timelineOf(this.#own.directory)];
    if (memberIdOf(directory) === undefined || timeline === own) return false;
    const { incarnation, clusterId } = this.#parts.source;
    // Exclude backups named after the cluster ID. This cluster wrote them before it had an
    // incarnation.
    return (
      incarnation === undefined || readTimelineName(timeline).incarnation !== formatId(clusterId)
    );
  }

  async #read(directories: readonly string[]): Promise<void> {
    if (await this.#isUnchanged(directories)) return;
    const { store } = this.#parts.location;
    const tails = new Map<string, { after: string; names: string }>();
    const chains: Chain[] = [];
    for (const directory of directories) {
      const listing = await this.#list(directory);
      const chain = await chainOf(store, directory, listing);
      const after = listedAfter(newestFileOf(chain)?.timeMs ?? 0);
      tails.set(directory, { after, names: namesAfter(listing, after) });
      chains.push(chain);
    }
    this.#timelines = await timelinesOf(store, linkContinued(chains).filter(hasFiles));
    this.#tails = tails;
  }

  async #isUnchanged(directories: readonly string[]): Promise<boolean> {
    if (directories.join() !== [...this.#tails.keys()].join()) return false;
    for (const [directory, { after, names }] of this.#tails) {
      if (namesAfter(await this.#list(directory, after), after) !== names) return false;
    }
    return true;
  }

  /**
   * Lists a directory. One that is unreadable because its member runs as another user is treated as
   * empty.
   */
  async #list(directory: string, after?: string): Promise<ObjectListing> {
    const { store, local } = this.#parts.location;
    if (local === undefined) return store.list(directory, after);
    const listing = await local.list(directory, after).catch(ignoring("EACCES", "ENOENT"));
    return listing ?? { objects: [], directories: [] };
  }

  /** Describes the running cluster as a BackupTimeline, for comparison with other timelines. */
  #self(): BackupTimeline {
    const { source, clock, relations } = this.#parts;
    const { directory, ...first } = this.#own;
    const name = timelineOf(directory);
    const { incarnation } = readTimelineName(name);
    const times = { lastMs: clock.wallMs(), lastWriteMs: first.firstMs };
    return {
      name,
      incarnation,
      lineage: source.lineageRecorder.current,
      revision: source.position.revision,
      markers: relations?.() ?? [],
      files: { ...first, ...times, names: [incarnation], ancestors: source.ancestors },
    };
  }

  #uncovered(): BackupTimeline[] {
    if (this.#timelines.length === 0) return [];
    const self = this.#self();
    // Ignore another incarnation that has neither a snapshot nor writes that this cluster lacks. A
    // restored cluster that is lost before its first snapshot can leave such backups.
    return uncoveredBy(self, this.#timelines).filter(
      (one) =>
        !one.lacksSnapshot || one.incarnation === self.incarnation || lacked(self, one) !== 0,
    );
  }

  /**
   * Writes a `beside` marker for each cluster that was restored from this one while it still runs.
   * Otherwise a later restore would mistake a test restore for an idle cluster's successor.
   */
  async #markDescendants(): Promise<void> {
    const { source, location } = this.#parts;
    const self = this.#self();
    if (coverage(EMPTY_LINEAGE, self.lineage) === "holds") return;
    const origins = [
      ...(source.ancestors ?? []),
      ...(self.markers ?? []).map((one) => one.timeline),
    ];
    for (const other of this.#uncovered()) {
      if ([self.incarnation, ...origins].includes(other.incarnation)) continue;
      if (ambiguityBetween(other, self) === "unrelated") continue;
      const marker = { relation: "beside", timeline: other.name } as const;
      await writeMarker(location.store, this.#own.directory, marker);
    }
  }

  #report(): void {
    const { location, logger } = this.#parts;
    const [self, uncovered] = [this.#self(), this.#uncovered()];
    const patternOf = ({ name }: BackupTimeline): string => `${location.store.describe(name)}-*`;
    const [own, others] = [patternOf(self), uncovered.map(patternOf)];
    const reason = reasonFor(self, uncovered);
    const timelineConflict = others.length === 0 ? undefined : { own, others, reason };
    if (
      timelineConflict &&
      JSON.stringify(timelineConflict) !== JSON.stringify(this.#metrics.timelineConflict)
    ) {
      const root = shellLine(location.store.describe(""));
      const from = `--from ${root} --incarnation ${uncovered.at(-1)?.name}`;
      logger.warn(MESSAGES[reason], {
        "own-backups": own,
        "other-backups": others.join(", "),
        ...(reason === "unrelated" && {
          "restore-command": `holdfast utl snapshot restore ${from} --data-dir NEW`,
        }),
      });
    }
    this.#metrics.timelineConflict = timelineConflict;
  }
}

function namesAfter({ objects }: ObjectListing, after: string): string {
  return objects.flatMap(({ name }) => (name > after ? name : [])).join();
}

/** How many writes of `other` the cluster lacks, if that is known. */
function lacked({ lineage }: BackupTimeline, other: BackupTimeline): number | undefined {
  if (lineage === undefined || other.lineage === undefined) return undefined;
  const found = coverage(lineage, other.lineage);
  if (found === "unknown") return undefined;
  return found === "lacks" ? countLacking(lineage, other.lineage) : 0;
}

function reasonFor(
  self: BackupTimeline,
  uncovered: readonly BackupTimeline[],
): TimelineConflict["reason"] {
  const isUnrelated = (one: BackupTimeline): boolean =>
    ambiguityBetween(self, one) === "unrelated" &&
    !one.files?.ancestors?.includes(self.incarnation);
  if (uncovered.some(isUnrelated)) return "unrelated";
  return uncovered.some((one) => (lacked(self, one) ?? 0) > 0) ? "missing-writes" : "copy";
}
