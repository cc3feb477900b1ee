/** The changes view: what each recent revision put and deleted under a prefix, and its undo. */
import type { ChangeView, Key, MaybeCutShort, RevisionWindow } from "../api.ts";
import { clockText, directoryOf, keyText, numberText, plural, timeText } from "./format.tsx";
import { Await, CutShort, useChanges, useLoad } from "./loading.tsx";
import { Badge, Empty, Excerpt, PrefixForm, type ViewProps } from "./parts.tsx";
import { countOf, Link, urlOf } from "./router.tsx";
import { UndoDialog } from "./undo.tsx";
import { openDialog } from "./writing.tsx";

const PAGE_CHANGES = 50;
const TONES = { created: "good", changed: "accent", deleted: "error" } as const;

interface Found extends MaybeCutShort {
  readonly changes: readonly ChangeView[];
  readonly revision: number;
  /** The newest revision that is not covered, if there is one. */
  readonly older: number | undefined;
  readonly compacted: number | undefined;
}

function useRecentChanges(prefix: Key, last: number) {
  const tick = useChanges(last === 0 ? prefix : undefined);
  return useLoad<Found>(
    [prefix, last],
    async (ask, show) => {
      const changes: ChangeView[] = [];
      let omitted: string | undefined;
      for (let window: RevisionWindow = { last, width: 0 }; ;) {
        const { next, ...step } = await ask("changes", { prefix, ...window });
        changes.push(...step.changes);
        omitted ??= step.omitted;
        const found = { ...step, omitted, changes: [...changes], older: next?.last };
        if (next === undefined || changes.length >= PAGE_CHANGES) return found;
        show(found);
        window = next;
      }
    },
    { tick, isCostly: true },
  );
}

export function Changes({ params, allowsWrites }: ViewProps) {
  const { prefix = "" } = params;
  const last = countOf(params.last);
  const loaded = useRecentChanges(prefix, last);
  return (
    <>
      <PrefixForm path="/changes" label="Prefix" prefix={prefix} placeholder="all keys" />
      <p class="muted">
        Puts and deletes, newest first. Times are known only for changes that the console has seen.{" "}
        {!allowsWrites && "To undo a change here, start the console with --allow-writes."}
      </p>
      <section class="card">
        <header>
          <h2>{last === 0 ? "Recent changes" : `Changes up to revision ${last}`}</h2>
          {last !== 0 && <Link to={urlOf("/changes", { prefix })}>Show the latest</Link>}
          {loaded.data && <span class="muted">As of revision {loaded.data.revision}</span>}
        </header>
        <Await loaded={loaded}>
          {({ changes, older, compacted }) => (
            <div>
              {changes.length === 0 && older === undefined && (
                <Empty title="No changes" text="The history has no change under this prefix." />
              )}
              <ol class="history changes" aria-label="Changes">
                {changes.map((change) => (
                  <Change key={change.revision} {...{ change, prefix, allowsWrites }} />
                ))}
              </ol>
              {older !== undefined && (
                <CutShort>
                  {changes.length < PAGE_CHANGES ? (
                    `Searching revision ${older} and earlier…`
                  ) : (
                    <Link to={urlOf("/changes", { prefix, last: older })}>Show older changes</Link>
                  )}
                </CutShort>
              )}
              {compacted !== undefined && (
                <CutShort>
                  Changes up to revision {compacted} have been compacted. To undo those from a
                  backup, see <code>holdfast ctl undo --help</code>.
                </CutShort>
              )}
            </div>
          )}
        </Await>
      </section>
    </>
  );
}

function Change(props: { change: ChangeView; prefix: Key; allowsWrites: boolean }) {
  const { change, prefix, allowsWrites } = props;
  const { revision, time, puts, deletes, keys, firstKey, lastKey } = change;
  const toRevision = revision - 1;
  const counts = [
    puts > 0 && `${plural(puts, "key")} put`,
    deletes > 0 && `${plural(deletes, "key")} deleted`,
  ];
  const undo = (label: string, only?: { firstKey: Key; lastKey: Key }) => (
    <button
      type="button"
      class="small"
      onClick={() => openDialog(<UndoDialog {...{ prefix, toRevision, ...only }} />)}
    >
      {label}
    </button>
  );
  return (
    <li>
      <div class="toolbar spread">
        <span>
          <strong>Revision {revision}</strong>{" "}
          <span class="muted">
            {[...counts, time && whenText(time)].filter(Boolean).join(" · ")}
          </span>
        </span>
        {allowsWrites && (
          <span class="toolbar">
            {undo("Undo…", { firstKey, lastKey })}
            {prefix !== "" && undo("Undo this and later…")}
          </span>
        )}
      </div>
      {keys.map(({ key, action, excerpt }) => (
        <div>
          <Badge tone={TONES[action]}>{action}</Badge>{" "}
          <Link
            class="mono"
            to={urlOf("/keys", {
              prefix: directoryOf(key),
              key,
              rev: action === "deleted" ? toRevision : revision,
            })}
          >
            {keyText(key)}
          </Link>{" "}
          <Excerpt text={excerpt} />
        </div>
      ))}
      {puts + deletes > keys.length && (
        <p class="muted">
          And {numberText(puts + deletes - keys.length)} more, up to {keyText(lastKey)}.
        </p>
      )}
    </li>
  );
}

function whenText({ afterMs, beforeMs }: NonNullable<ChangeView["time"]>): string {
  if (afterMs === undefined) return `before ${timeText(beforeMs)}`;
  return `between ${timeText(afterMs)} and ${clockText(beforeMs)}`;
}
