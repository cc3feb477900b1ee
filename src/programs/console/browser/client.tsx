/** Calls the console's server, and keeps the results current. */
import { useEffect, useState } from "preact/hooks";
import type { CallName, Failure, Key, RequestOf, ResponseOf } from "../api.ts";

const SESSION_ITEM = "holdfast-session";
const CHANGE_PAUSE_MS = 1_000;
const RETRY_MS = 5_000;

export class CallError extends Error implements Failure {
  readonly kind: Failure["kind"];

  constructor({ kind, message }: Failure) {
    super(message);
    this.kind = kind;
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
  signal: AbortSignal | null = null,
): Promise<ResponseOf<Name>> {
  const headers = { authorization: `Bearer ${localStorage.getItem(SESSION_ITEM) ?? ""}` };
  const init = { method: "POST", headers, body: JSON.stringify(request), signal };
  const [isOk, body] = await fetch(`/api/${name}`, init)
    .then(async (response) => [response.ok, (await response.json()) as unknown] as const)
    .catch(() => {
      const message = "The console's server does not respond. Is `holdfast console` running?";
      throw new CallError({ kind: "unavailable", message });
    });
  if (isOk) return body as ResponseOf<Name>;
  throw new CallError(body as Failure);
}

/** Waits for `ms`, and then until the tab is visible. */
async function pause(ms: number): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, ms));
  while (document.hidden) {
    await new Promise((resolve) => {
      document.addEventListener("visibilitychange", resolve, { once: true });
    });
  }
}

export interface Loaded<Data> {
  /** The last successful result. It is kept while the cluster is unavailable. */
  readonly data?: Data | undefined;
  readonly error?: Failure;
}

/**
 * Makes an API call, and repeats it every `everyMs` and whenever `tick` changes. If `tick` changes
 * during a call, that call finishes before the next starts, so a slow call completes even when
 * changes are frequent. No call is made while `request` is undefined.
 */
export function useCall<Name extends CallName>(
  name: Name,
  request: RequestOf<Name> | undefined,
  { everyMs, tick = 0 }: { everyMs?: number; tick?: number } = {},
): Loaded<ResponseOf<Name>> {
  const id = JSON.stringify(request);
  type State = Loaded<ResponseOf<Name>> & { id?: string; tick?: number };
  const [state, setState] = useState<State>({});
  const [round, setRound] = useState(0);
  useEffect(() => {
    if (request === undefined) return undefined;
    const stop = new AbortController();
    const load = async () => {
      let waitMs = everyMs;
      try {
        const data = await call(name, request, stop.signal);
        if (!stop.signal.aborted) setState({ id, tick, data });
      } catch (thrown) {
        if (stop.signal.aborted) return;
        const error = thrown as CallError;
        const isPassing = error.kind === "unavailable";
        if (isPassing) waitMs ??= RETRY_MS;
        setState((old) => {
          return { id, tick, error, data: isPassing && old.id === id ? old.data : undefined };
        });
      }
      if (waitMs === undefined) return;
      await pause(waitMs);
      if (!stop.signal.aborted) setRound((count) => count + 1);
    };
    void load();
    return () => stop.abort();
  }, [name, id, round]);
  useEffect(() => {
    if (state.id === id && id !== undefined && state.tick !== tick) setRound((count) => count + 1);
  }, [state, state.tick !== tick]);
  return state.id === id ? state : {};
}

/** A number that grows when a key under the prefix changes. Without a prefix, it never changes. */
export function useChanges(prefix: Key | undefined): number {
  const [tick, setTick] = useState(0);
  useEffect(() => {
    if (prefix === undefined) return undefined;
    const stop = new AbortController();
    const follow = async () => {
      for (let after = 0; !stop.signal.aborted;) {
        // If the watch fails, fall back to polling. The page's other calls will display the error.
        const seen = await call("changes", { prefix, after }, stop.signal).catch(() => undefined);
        if (stop.signal.aborted) return;
        if (seen?.hasChanged !== false) setTick((count) => count + 1);
        after = seen?.revision ?? 0;
        await pause(seen === undefined ? RETRY_MS : CHANGE_PAUSE_MS);
      }
    };
    void follow();
    return () => stop.abort();
  }, [prefix]);
  return tick;
}
