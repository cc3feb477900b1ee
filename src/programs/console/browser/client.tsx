/** Calls the console's server. */
import type { CallName, Failure, RequestOf, ResponseOf } from "../api.ts";

const SESSION_ITEM = "holdfast-session";
/** Longer than the server takes to report that the cluster does not respond. */
const TIMEOUT_MS = 20_000;

export class CallError extends Error implements Failure {
  readonly kind: Failure["kind"];
  /** Whether the server did not respond, so that it may have acted or not. */
  readonly isUnanswered: boolean;

  constructor({ kind, message }: Failure, isUnanswered = false) {
    super(message);
    this.kind = kind;
    this.isUnanswered = isUnanswered;
  }
}

export function setSession(session: string): void {
  localStorage.setItem(SESSION_ITEM, session);
  location.reload();
}

/** Makes one API call to the console's server. Rejects with CallError. */
export async function call<Name extends CallName>(
  name: Name,
  request: RequestOf<Name>,
  { signal, timeoutMs = TIMEOUT_MS }: { signal?: AbortSignal; timeoutMs?: number | undefined } = {},
): Promise<ResponseOf<Name>> {
  const [isOk, body] = await fetch(`/api/${name}`, {
    method: "POST",
    headers: { authorization: `Bearer ${localStorage.getItem(SESSION_ITEM) ?? ""}` },
    body: JSON.stringify(request),
    signal: AbortSignal.any([AbortSignal.timeout(timeoutMs), ...(signal ? [signal] : [])]),
  })
    .then(async (response) => {
      const json = (await response.json()) as object;
      // A proxy may report its own timeout in JSON, which says nothing about a write.
      if (!response.ok && !("kind" in json)) throw new Error("not from the console's server");
      return [response.ok, json as unknown] as const;
    })
    .catch(() => {
      const remedy = "Check that `holdfast console` is running, and the network to it.";
      const message = `The console's server does not respond. ${remedy}`;
      throw new CallError({ kind: "unavailable", message }, true);
    });
  if (isOk) return body as ResponseOf<Name>;
  throw new CallError(body as Failure);
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Waits for `ms`, and then until the tab is visible. */
export async function pause(ms: number): Promise<void> {
  await sleep(ms);
  while (document.hidden) {
    await new Promise((resolve) => {
      document.addEventListener("visibilitychange", resolve, { once: true });
    });
  }
}
