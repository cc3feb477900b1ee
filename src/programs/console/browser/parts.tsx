/** The building blocks of the views. */
import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Failure } from "../api.ts";
import type { Loaded } from "./client.tsx";
import type { PageRoute } from "./router.tsx";

export interface ViewProps {
  readonly params: PageRoute["params"];
  readonly allowsWrites: boolean;
}

interface Parent {
  readonly children?: ComponentChildren;
}

export type Tone = "good" | "warning" | "error" | "accent" | "plain";

const TITLES: Readonly<Record<Failure["kind"], string>> = {
  login: "Your session has ended",
  denied: "Permission denied",
  compacted: "Revision compacted",
  conflict: "Conflict",
  invalid: "Invalid request",
  unavailable: "Unavailable",
};

/** Renders text, with the parts between backticks as code. */
export function Prose({ text }: { text: string }) {
  return <>{text.split("`").map((part, at) => (at % 2 === 1 ? <code>{part}</code> : part))}</>;
}

export function Problem({ error }: { error: Failure | undefined }) {
  if (error === undefined) return null;
  return (
    <div class="notice error" role="alert">
      <strong>{TITLES[error.kind]}</strong>
      <p>
        <Prose text={error.kind === "login" ? "Log in again." : error.message} />
      </p>
    </div>
  );
}

/** Renders a call's data or its error. If a refresh failed, shows the error above the old data. */
export function Await<Data>(props: { loaded: Loaded<Data>; children: (data: Data) => VNode }) {
  const { data, error } = props.loaded;
  return (
    <>
      <Problem error={error} />
      {data !== undefined && (
        <div class={error ? "stack stale" : "stack"}>
          {error && <p class="muted">The data below is out of date.</p>}
          {props.children(data)}
        </div>
      )}
      {data === undefined && error === undefined && <p class="empty">Loading…</p>}
    </>
  );
}

export function Empty({ title, text }: { title: string; text: string }) {
  return (
    <div class="empty">
      <strong>{title}</strong>
      <p>
        <Prose text={text} />
      </p>
    </div>
  );
}

export function Card({
  title,
  tools,
  children,
}: Parent & { title: string; tools?: ComponentChildren }) {
  return (
    <section class="card">
      <header>
        <h2>{title}</h2>
        {tools}
      </header>
      {children}
    </section>
  );
}

export function Badge({ tone, children }: Parent & { tone: Tone }) {
  return <span class={`badge ${tone}`}>{children}</span>;
}

export function Table(props: {
  label: string;
  head: ComponentChildren[];
  rows: ComponentChildren[][];
}) {
  return (
    <div class="scroll" tabIndex={0} role="group" aria-label={props.label}>
      <table>
        <thead>
          <tr>
            {props.head.map((title) => (
              <th scope="col">{title}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {props.rows.map((cells) => (
            <tr>
              {cells.map((cell) => (
                <td>{cell ?? "–"}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** A form. `onSubmit` receives a function that returns the value of a field, given its name. */
export function Form(
  props: Parent & { class: string; onSubmit(field: (name: string) => string): void },
) {
  const submit = (event: Event) => {
    event.preventDefault();
    const data = new FormData(event.currentTarget as HTMLFormElement);
    props.onSubmit((name) => (data.get(name) as string | null) ?? "");
  };
  return (
    <form class={props.class} onSubmit={submit}>
      {props.children}
    </form>
  );
}

interface ConfirmProps extends Parent {
  readonly title: string;
  readonly verb: string;
  readonly isDangerous?: boolean;
  /** Whether the change has already been made, which leaves nothing to cancel. */
  readonly isDone?: boolean;
  /** What the button does; undefined disables it. The dialog stays open if the result is false. */
  readonly action: (() => Promise<unknown>) | undefined;
  readonly onClose: () => void;
}

/** A modal dialog that confirms and makes a change. If that fails, it stays open with the error. */
export function Confirm(props: ConfirmProps) {
  const { title, verb, isDangerous, isDone, action, onClose, children } = props;
  const dialog = useRef<HTMLDialogElement>(null);
  const [error, setError] = useState<Failure>();
  const [isBusy, setBusy] = useState(false);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const close = () => dialog.current?.close();
  const perform = () => {
    setBusy(true);
    setError(undefined);
    void action?.()
      .then((result) => result !== false && close(), setError)
      .finally(() => setBusy(false));
  };
  return (
    <dialog ref={dialog} aria-label={title} onClose={onClose}>
      <div class="stack">
        <h2>{title}</h2>
        {children}
        <Problem error={error} />
        <footer>
          {!isDone && (
            <button type="button" onClick={close}>
              Cancel
            </button>
          )}
          <button
            type="button"
            class={isDangerous ? "danger" : "primary"}
            disabled={isBusy || action === undefined}
            onClick={perform}
          >
            {verb}
          </button>
        </footer>
      </div>
    </dialog>
  );
}
