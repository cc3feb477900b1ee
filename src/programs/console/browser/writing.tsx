/**
 * The one way in which pages write. A write ends as done, refused or unknown, and is checked until
 * it is no longer unknown. It outlives its dialog: the page then shows how it stands.
 */
import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Attempt, Failure, RequestOf, ResponseOf, WriteName } from "../api.ts";
import { type CallError, call, sleep } from "./client.tsx";
import { clockText } from "./format.tsx";
import { Problem, Prose } from "./parts.tsx";
import { Shared } from "./shared.tsx";

const CHECK_MS = 1_500;
const TIMEOUT_MS = 10_000;
/** An undo reads and writes up to 32 MiB in one call. */
export const UNDO_TIMEOUT_MS = 120_000;

/** A change that is ready to be sent. */
export interface Change {
  /** Resolves with what to tell the user, once the change is made. */
  send(attempt: Attempt): Promise<ComponentChildren>;
}

export function changeOf<Name extends WriteName>(
  name: Name,
  request: RequestOf<Name>,
  done: (response: ResponseOf<Name>, attempt: Attempt) => ComponentChildren,
): Change {
  const timeoutMs = name === "undo" ? UNDO_TIMEOUT_MS : TIMEOUT_MS;
  return {
    send: async (attempt) =>
      done(await call(name, { ...request, attempt }, { timeoutMs }), attempt),
  };
}

class Write {
  state: "sending" | "unknown" | "refused" | "done" = "sending";
  error: Failure | undefined;
  result: ComponentChildren;
  changedMs = Date.now();
  /** Whether its dialog is open. */
  isShown = true;
  readonly title: string;
  readonly #change: Change;
  readonly #onEnd: (write: Write) => void;
  #isResendWanted = false;

  constructor(title: string, change: Change, onEnd: (write: Write) => void) {
    this.title = title;
    this.#change = change;
    this.#onEnd = onEnd;
    writes.value = [...writes.value.filter(({ isOpen }) => isOpen), this];
    void this.#run();
  }

  get isOpen(): boolean {
    return this.state === "sending" || this.state === "unknown";
  }

  sendAgain(): void {
    this.#isResendWanted = true;
    this.#show("sending");
  }

  dismiss(): void {
    writes.value = writes.value.filter((one) => one !== this);
  }

  async #run(): Promise<void> {
    await this.#try("first");
    while (this.isOpen && writes.value.includes(this)) {
      await sleep(CHECK_MS);
      const attempt = this.#isResendWanted ? "again" : "check";
      this.#isResendWanted = false;
      await this.#try(attempt);
    }
    if (this.isOpen) return;
    endedWrites.value += 1;
    this.#onEnd(this);
  }

  async #try(attempt: Attempt): Promise<void> {
    try {
      this.result = await this.#change.send(attempt);
      this.#show("done");
    } catch (thrown) {
      const error = thrown as CallError;
      // After the first attempt, only a conflict proves that none can be applied any more.
      const isRefused =
        attempt === "first"
          ? error.kind !== "unknown" && !error.isUnanswered
          : error.kind === "conflict";
      // A check that finds nothing must not replace the cause.
      if (attempt !== "check" || error.kind !== "unknown") this.error = error;
      this.#show(isRefused ? "refused" : this.#isResendWanted ? "sending" : "unknown");
    }
  }

  #show(state: Write["state"]): void {
    this.state = state;
    this.changedMs = Date.now();
    writes.value = [...writes.value];
  }
}

const writes = new Shared<readonly Write[]>([]);
/** How many writes have ended. Pages load their keys again at once when it grows. */
export const endedWrites = new Shared(0);
const opened = new Shared<VNode | undefined>(undefined);

/** Opens a dialog. Its props never change, so it stays bound to what it was opened for. */
export function openDialog(dialog: VNode): void {
  opened.value = dialog;
}

addEventListener("popstate", () => {
  opened.value = undefined;
  writes.value = writes.value.filter(({ isOpen }) => isOpen);
});

/** The open dialog, and the writes whose dialogs have closed. */
export function Writes() {
  const dialog = opened.use();
  const left = writes.use().filter(({ isShown }) => !isShown);
  return (
    <>
      {left.map((write) => (
        <Outcome write={write} />
      ))}
      {dialog}
    </>
  );
}

function Outcome({ write }: { write: Write }) {
  const { state, error, result, isShown } = write;
  const [tone, word, text] = {
    sending: ["accent", "Sent", "Waiting for the cluster. The change can no longer be cancelled."],
    unknown: [
      "warning",
      "Outcome unknown",
      `The change may have been made, or may still be. The console keeps checking. ${error?.message}`,
    ],
    refused: ["error", error?.kind === "conflict" ? "Conflict" : "Refused", error?.message],
    done: ["good", `Done at ${clockText(write.changedMs)}`, undefined],
  }[state];
  return (
    <div class={`notice outcome ${tone}`} role={state === "refused" ? "alert" : "status"}>
      <div>
        <strong>{isShown || state === "done" ? word : `${word}: ${write.title}`}</strong>
        {text === undefined ? result : <Prose text={text} />}
      </div>
      {!isShown && state === "unknown" && (
        <button type="button" class="small" onClick={() => write.sendAgain()}>
          Send again
        </button>
      )}
      {!isShown && state !== "sending" && (
        <button type="button" class="small" onClick={() => write.dismiss()}>
          Dismiss
        </button>
      )}
    </div>
  );
}

interface ConfirmProps {
  readonly title: string;
  readonly verb: string;
  readonly isDangerous?: boolean;
  /** What the button does: send a change, or go to the next step. Undefined disables it. */
  readonly action: Change | (() => void) | undefined;
  /** Called when the data has changed since it was shown, to load it again. */
  readonly onConflict?: () => void;
  readonly error?: Failure | undefined;
  readonly children?: ComponentChildren;
}

/** A modal dialog that confirms and makes a change. It closes when the change is done. */
export function Confirm(props: ConfirmProps) {
  const { title, verb, isDangerous, action, children } = props;
  const dialog = useRef<HTMLDialogElement>(null);
  const [write, setWrite] = useState<Write>();
  writes.use();
  useLayoutEffect(() => dialog.current?.showModal(), []);
  useLayoutEffect(
    () => () => {
      if (write === undefined) return;
      write.isShown = false;
      if (write.state === "refused") write.dismiss();
      else writes.value = [...writes.value];
    },
    [write],
  );
  const close = () => dialog.current?.close();
  const onEnd = ({ state, error }: Write) => {
    if (state === "done") close();
    else if (error?.kind === "conflict") props.onConflict?.();
  };
  const perform = () => {
    if (write?.state === "unknown") return write.sendAgain();
    if (typeof action === "object")
      return setWrite(new Write(title.replace(/\?$/, ""), action, onEnd));
    setWrite(undefined);
    return action?.();
  };
  return (
    <dialog ref={dialog} aria-label={title} onClose={() => (opened.value = undefined)}>
      <div class="stack">
        <h2>{title}</h2>
        <fieldset class="stack" disabled={write?.isOpen}>
          {children}
        </fieldset>
        <Problem error={props.error} />
        {write && <Outcome write={write} />}
        <footer>
          <button type="button" onClick={close}>
            {write?.isOpen ? "Close" : "Cancel"}
          </button>
          <button
            type="button"
            class={isDangerous ? "danger" : "primary"}
            disabled={write?.isOpen ? write.state === "sending" : action === undefined}
            onClick={perform}
          >
            {write?.state === "unknown" ? "Send again" : verb}
          </button>
        </footer>
      </div>
    </dialog>
  );
}
