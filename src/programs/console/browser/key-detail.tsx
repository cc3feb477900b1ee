/** One key: its value, and its history with diffs. */
import { useState } from "preact/hooks";
import { humanBytes } from "#base/human-bytes";
import type { Key, KeyVersion, KeyView } from "../api.ts";
import { Diff } from "./diff.tsx";
import { DeleteKeyDialog, EditDialog, RevertDialog } from "./edit.tsx";
import { directoryOf, keyText } from "./format.tsx";
import { Await, CutShort, useCall } from "./loading.tsx";
import { Card, Empty } from "./parts.tsx";
import { Link, type Params, urlOf } from "./router.tsx";
import { UndoDialog } from "./undo.tsx";
import { openDialog } from "./writing.tsx";

const FORMAT_NAMES = { text: "Text", json: "JSON", yaml: "YAML", protobuf: "Protobuf", hex: "Hex" };

interface DetailProps {
  readonly path: Key;
  /** The parameters of the list beside the key, which links must keep. */
  readonly place: Params;
  readonly revision: number;
  readonly format: string;
  readonly tick: number;
  readonly allowsWrites: boolean;
}

type UrlWith = (changed: Params) => string;

export function KeyDetail({ path, place, revision, format, tick, allowsWrites }: DetailProps) {
  const [reveal, setReveal] = useState(false);
  const directory = directoryOf(path);
  const loaded = useCall("key", { key: path, revision, format, reveal }, { tick });
  const { versions: [shown] = [], editable, isSecret } = loaded.data ?? {};
  const urlWith: UrlWith = (changed) =>
    urlOf("/keys", { ...place, key: path, rev: revision, format, ...changed });
  const modRevision = shown?.modRevision ?? 0;
  const edit = (text: string) =>
    openDialog(<EditDialog {...{ path, reveal }} current={{ text, modRevision }} />);
  const revert = (to: KeyVersion) =>
    openDialog(<RevertDialog {...{ path, to, reveal }} format={loaded.data?.format ?? ""} />);
  const undo = (toRevision: number) =>
    openDialog(<UndoDialog prefix={directory} toRevision={toRevision} />);
  const mayWrite = allowsWrites && revision === 0 && shown !== undefined;
  const button = (label: string, onClick: () => void) => (
    <button key={label} type="button" class="small" onClick={onClick}>
      {label}
    </button>
  );
  const tools = [
    isSecret && button(reveal ? "Hide" : "Reveal", () => setReveal(!reveal)),
    mayWrite && editable !== undefined && button("Edit", () => edit(editable)),
    mayWrite &&
      button("Delete", () => openDialog(<DeleteKeyDialog {...{ path, modRevision, reveal }} />)),
  ];
  return (
    <div class="stack detail">
      <Card title={keyText(path)} tools={tools}>
        <Await loaded={loaded}>
          {(view) => <Value path={path} view={view} urlWith={urlWith} />}
        </Await>
      </Card>
      {loaded.data && shown && (
        <History
          view={loaded.data}
          isStale={loaded.staleSinceMs !== undefined}
          urlWith={urlWith}
          onRevert={allowsWrites ? revert : undefined}
          onUndo={allowsWrites && directory !== "" ? undo : undefined}
        />
      )}
    </div>
  );
}

function Value({ path, view, urlWith }: { path: Key; view: KeyView; urlWith: UrlWith }) {
  const [shown] = view.versions;
  if (shown === undefined) {
    return (
      <div class="empty">
        <strong>No such key</strong>
        <p>
          It does not exist at this revision.{" "}
          <Link to={urlOf("/changes", { prefix: path })}>See whether it was deleted</Link>
        </p>
      </div>
    );
  }
  return (
    <div class="body stack">
      <div class="toolbar spread">
        <nav class="tabs" aria-label="Value format">
          {view.formats.map((format) => (
            <Link to={urlWith({ format })} aria-current={format === view.format}>
              {FORMAT_NAMES[format]}
            </Link>
          ))}
        </nav>
        <span class="muted">
          {humanBytes(shown.bytes)} · version {shown.version} · revision {shown.modRevision}
          {shown.lease && ` · lease ${shown.lease}`}
        </span>
      </div>
      {shown.text === undefined ? (
        <Empty
          title="••••••••"
          text="This looks like a secret. It is masked until you reveal it."
        />
      ) : (
        <pre class="value" tabIndex={0}>
          {shown.text || <i class="muted">empty value</i>}
        </pre>
      )}
    </div>
  );
}

function History(props: {
  view: KeyView;
  isStale: boolean;
  urlWith: UrlWith;
  onRevert: ((to: KeyVersion) => void) | undefined;
  /** Puts the key's whole directory back to a revision. */
  onUndo: ((toRevision: number) => void) | undefined;
}) {
  const {
    view: { versions, end, latestModRevision },
    urlWith,
    onRevert,
    onUndo,
  } = props;
  return (
    <Card title="History">
      <ol class={props.isStale ? "history stale" : "history"}>
        {versions.map((one, at) => {
          const before = one.version === 1 ? "" : versions[at + 1]?.text;
          const url = urlWith({ rev: one.modRevision });
          return (
            <li key={one.modRevision}>
              <div class="toolbar spread">
                <span>
                  <Link to={url}>Revision {one.modRevision}</Link>{" "}
                  <span class="muted">
                    {one.version === 1 ? "created" : `version ${one.version}`} ·{" "}
                    {humanBytes(one.bytes)}
                  </span>
                </span>
                {onRevert && one.modRevision !== latestModRevision && (
                  <span class="toolbar">
                    <button type="button" class="small" onClick={() => onRevert(one)}>
                      Revert to this
                    </button>
                    {onUndo && (
                      <button type="button" class="small" onClick={() => onUndo(one.modRevision)}>
                        Undo directory to this
                      </button>
                    )}
                  </span>
                )}
              </div>
              {one.text !== undefined && before !== undefined && (
                <Diff before={before} after={one.text} />
              )}
            </li>
          );
        })}
        {end === "compacted" && (
          <li>
            <CutShort>Earlier versions have been compacted.</CutShort>
          </li>
        )}
        {end === "more" && (
          <li>
            <CutShort>
              <Link to={urlWith({ rev: versions.at(-1)?.modRevision })}>Show earlier versions</Link>
            </CutShort>
          </li>
        )}
      </ol>
    </Card>
  );
}
