/** Knows whether the browser reaches the console's server, and whether that reaches the cluster. */
import { type CallError, call, pause } from "./client.tsx";
import { clockText } from "./format.tsx";
import { Prose } from "./parts.tsx";
import { Shared } from "./shared.tsx";

/** Together these stay under the five seconds in which a page must notice a loss. */
const PERIOD_MS = 750;
const TIMEOUT_MS = 3_500;

interface Contact {
  readonly lost?: { readonly peer: string; readonly problem: string; readonly sinceMs: number };
  /** When the outage began. It stays the same if the peer that is lost changes. */
  readonly outageMs?: number;
  /** When contact was last lost or regained. Data that was asked for earlier is out of date. */
  readonly changedMs: number;
}

export const contact = new Shared<Contact>({ changedMs: 0 });

export async function keepContact(): Promise<never> {
  for (;;) {
    const askedMs = Date.now();
    const { peer, problem } = await call("contact", {}, { timeoutMs: TIMEOUT_MS }).then(
      (response) => ({ ...response, peer: "the cluster" }),
      // A refusal means that the session has ended, for which the login form is shown.
      (error: CallError) => ({
        peer: "the console",
        problem: error.isUnanswered ? error.message : undefined,
      }),
    );
    const { outageMs = askedMs } = contact.value;
    const sinceMs = peer === "the cluster" ? outageMs : askedMs;
    const lost = problem === undefined ? undefined : { peer, problem, sinceMs };
    if (lost?.peer !== contact.value.lost?.peer) {
      contact.value = { ...(lost && { lost, outageMs }), changedMs: Date.now() };
    } else if (lost !== undefined && contact.value.lost !== undefined) {
      contact.value = { ...contact.value, lost: { ...contact.value.lost, problem: lost.problem } };
    }
    await pause(PERIOD_MS);
  }
}

export function ContactNotice() {
  const { lost } = contact.use();
  if (lost === undefined) return null;
  return (
    <div class="notice error contact" role="alert">
      <strong>
        No contact with {lost.peer} since {clockText(lost.sinceMs)}
      </strong>
      <p>
        <Prose text={lost.problem} /> This page recovers by itself.
      </p>
    </div>
  );
}
