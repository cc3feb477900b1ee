/** Knows whether the browser reaches the console's server, and whether that reaches the cluster. */
import type { Outage } from "../api.ts";
import { type CallError, call, pause } from "./client.tsx";
import { clockText } from "./format.tsx";
import { Prose } from "./parts.tsx";
import { Shared } from "./shared.tsx";

/** Together these stay under the five seconds in which a page must notice a loss. */
const PERIOD_MS = 750;
const TIMEOUT_MS = 3_500;

interface Contact {
  readonly lost?: Outage & { readonly peer: string };
  /** When this page lost contact. It stays the same if the peer that is lost changes. */
  readonly outageMs?: number;
  /** When contact was last lost or regained. Data that was asked for earlier is out of date. */
  readonly changedMs: number;
}

export const contact = new Shared<Contact>({ changedMs: 0 });

export async function keepContact(): Promise<never> {
  for (;;) {
    const askedMs = Date.now();
    const { lost: before, outageMs = askedMs } = contact.value;
    const lost = await call("contact", {}, { timeoutMs: TIMEOUT_MS }).then(
      ({ outage }) => outage && { ...outage, peer: "the cluster" },
      (error: CallError) => {
        // A refusal means that the session has ended, for which the login form is shown.
        if (!error.isUnanswered) return undefined;
        const peer = "the console";
        const sinceMs = before?.peer === peer ? before.sinceMs : askedMs;
        return { peer, problem: error.message, sinceMs };
      },
    );
    if (lost?.peer !== before?.peer) {
      contact.value = { ...(lost && { lost, outageMs }), changedMs: Date.now() };
    } else if (lost !== undefined) {
      contact.value = { ...contact.value, lost };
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
