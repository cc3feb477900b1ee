/** The building blocks of the views. */
import type { ComponentChildren } from "preact";
import type { Failure, IdentityView, Key } from "../api.ts";
import { keyOf, keyText } from "./format.tsx";
import { navigate, type PageRoute, urlOf } from "./router.tsx";

export interface ViewProps {
  readonly params: PageRoute["params"];
  readonly allowsWrites: boolean;
  /** Undefined until it is known. */
  readonly identity: IdentityView | undefined;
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
  refused: "Refused",
  unavailable: "Unavailable",
  unknown: "Outcome unknown",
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

/** The start of a value. The server sends none for a secret. */
export function Excerpt({ text }: { text: string | undefined }) {
  return <span class="mono muted">{text ?? "•••••••• (looks like a secret)"}</span>;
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

export function PrefixForm(props: {
  path: string;
  label: string;
  prefix: Key;
  placeholder?: string;
}) {
  const { path, label, prefix, placeholder = "default" } = props;
  return (
    <Form
      key={prefix}
      class="toolbar"
      onSubmit={(field) => navigate(urlOf(path, { prefix: keyOf(field("prefix")) }))}
    >
      <label class="grow">
        {label}
        <input
          name="prefix"
          defaultValue={keyText(prefix)}
          placeholder={placeholder}
          spellcheck={false}
        />
      </label>
      <button type="submit">Show</button>
    </Form>
  );
}
