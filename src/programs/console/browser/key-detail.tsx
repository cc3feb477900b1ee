/** One key: its value, and its history with diffs. */
import { useState } from "preact/hooks";
import { humanBytes } from "#base/human-bytes";
import type { Key, KeyVersion, KeyView } from "../api.ts";
import { useCall } from "./client.tsx";
import { Diff } from "./diff.tsx";
import { DeleteDialog, EditDialog, RevertDialog } from "./edit.tsx";
import { directoryOf, keyText } from "./format.tsx";
import { Await, Card, Empty } from "./parts.tsx";
import { Link, type Params, urlOf } from "./router.tsx";
import { UndoDialog } from "./undo.tsx";

const FORMAT_NAMES = { text: "Text", json: "JSON", yaml: "YAML", protobuf: "Protobuf", hex: "Hex" };

interface DetailProps {
  readonly path: Key;
  readonly prefix: Key;
  readonly revision: number;
  readonly format: string;
  readonly tick: number;
  readonly allowsWrites: boolean;
}

type UrlWith = (changed: Params) => string;

export function KeyDetail({ path, prefix, revision, format, tick, allowsWrites }: DetailProps) {
  const [reveal, setReveal] = useState(false);
  const [dialog, setDialog] = useState<"edit" | "delete" | KeyVersion>();
  const [undoTo, setUndoTo] = useState<number>();
  const directory = directoryOf(path);
  const loaded = useCall("key", { key: path, revision, format, reveal }, { tick });
  const { versions: [shown] = [], editable, isSecret } = loaded.data ?? {};
  const urlWith: UrlWith = (changed) =>
    urlOf("/keys", { prefix, key: path, rev: revision, format, ...changed });
  const common = { path, onClose: () => setDialog(undefined) };
  const mayWrite = allowsWrites && revision === 0 && shown !== undefined;
  const button = (label: string, onClick: () => void) => (
    <button key={label} type="button" class="small" onClick={onClick}>
      {label}
    </button>
  );
  const tools = [
    isSecret && button(reveal ? "Hide" : "Reveal", () => setReveal(!reveal)),
    mayWrite && editable !== undefined && button("Edit", () => setDialog("edit")),
    mayWrite && button("Delete", () => setDialog("delete")),
  ];
  const modRevision = shown?.modRevision ?? 0;
  return (
    <div class="stack detail">
      <Card title={keyText(path)} tools={tools}>
        <Await loaded={loaded}>{(view) => <Value view={view} urlWith={urlWith} />}</Await>
      </Card>
      {loaded.data && shown && (
        <History
          view={loaded.data}
          urlWith={urlWith}
          onRevert={allowsWrites ? setDialog : undefined}
          onUndo={allowsWrites && directory !== "" ? setUndoTo : undefined}
        />
      )}
      {dialog === "edit" && (
        <EditDialog {...common} current={{ text: editable ?? "", modRevision }} />
      )}
      {dialog === "delete" && <DeleteDialog {...common} modRevision={modRevision} />}
      {typeof dialog === "object" && (
        <RevertDialog {...common} to={dialog} reveal={reveal} format={loaded.data?.format ?? ""} />
      )}
      {undoTo !== undefined && (
        <UndoDialog prefix={directory} toRevision={undoTo} onClose={() => setUndoTo(undefined)} />
      )}
    </div>
  );
}

function Value({ view, urlWith }: { view: KeyView; urlWith: UrlWith }) {
  const [shown] = view.versions;
  if (shown === undefined) {
    const text =
      "It does not exist at this revision. If it was deleted, enter an earlier revision.";
    return <Empty title="No such key" text={text} />;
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
      <ol class="history">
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
        {end === "compacted" && <li class="muted">Earlier versions have been compacted.</li>}
        {end === "more" && (
          <li>
            <Link to={urlWith({ rev: versions.at(-1)?.modRevision })}>Show earlier versions</Link>
          </li>
        )}
      </ol>
    </Card>
  );
}
