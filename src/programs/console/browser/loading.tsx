/**
 * The one way in which pages load data. Data is loading, current, out of date or cut short, and
 * `Await` shows each state in the same way everywhere.
 */
import type { ComponentChildren, VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { CallName, Failure, Key, MaybeCutShort, RequestOf, ResponseOf } from "../api.ts";
import { type CallError, call, pause } from "./client.tsx";
import { contact } from "./contact.tsx";
import { clockText } from "./format.tsx";
import { Problem } from "./parts.tsx";
import { Shared } from "./shared.tsx";
import { endedWrites } from "./writing.tsx";

const CHANGE_PAUSE_MS = 1_000;
const RETRY_MS = 2_000;
/** After a costly load, the cluster gets this many times its duration to rest. */
const REST_FACTOR = 3;
/** A browser opens six connections. The rest are for contact, changes and a write. */
const CALLS_MAX = 3;

export interface Loaded<Data> {
  /** The last result. It is kept while the cluster is unavailable. */
  readonly data?: Data | undefined;
  readonly error?: Failure | undefined;
  /** Set if `data` is out of date. */
  readonly staleSinceMs?: number | undefined;
}

interface LoadOptions {
  readonly everyMs?: number;
  /** Loads again when this changes, but lets a slow load finish first. */
  readonly tick?: number;
  readonly isCostly?: boolean;
  /** For data as of one moment, such as a preview. It is loaded once for each value of this. */
  readonly snapshot?: number;
  readonly timeoutMs?: number;
}

type Ask = <Name extends CallName>(
  name: Name,
  request: RequestOf<Name>,
) => Promise<ResponseOf<Name>>;

/** When the tab last became visible. A hidden tab neither polls nor follows changes. */
const shown = new Shared(0);
document.addEventListener("visibilitychange", () => {
  if (!document.hidden) shown.value = Date.now();
});

let running = 0;
const waiting: (() => void)[] = [];

async function inTurn<T>(run: () => Promise<T>): Promise<T> {
  if (running < CALLS_MAX) running += 1;
  else await new Promise<void>((resolve) => waiting.push(resolve));
  return await run().finally(() => {
    const next = waiting.shift();
    if (next === undefined) running -= 1;
    else next();
  });
}

/**
 * Runs `load` whenever `inputs` change, unless they are undefined, and repeats it until the cluster
 * responds. `load` may `show` partial results, which appear only while there is no earlier result.
 */
export function useLoad<Data>(
  inputs: unknown,
  load: (ask: Ask, show: (partial: Data) => void) => Promise<Data>,
  { everyMs, tick, isCostly, snapshot, timeoutMs }: LoadOptions = {},
): Loaded<Data> {
  const id = JSON.stringify([inputs, snapshot]);
  /** `tick` is the one that was last loaded, and is missing while the next load must wait. */
  type State = Loaded<Data> & { id?: string; askedMs?: number; tick?: number; isWhole?: boolean };
  const [state, setState] = useState<State>({});
  const [round, setRound] = useState(0);
  const { outageMs = 0, changedMs } = contact.use();
  const shownMs = shown.use();
  const resumedMs = everyMs === undefined && tick === undefined ? 0 : shownMs;
  const followedMs = snapshot === undefined ? Math.max(changedMs, resumedMs) : 0;
  useEffect(() => {
    if (inputs === undefined) return undefined;
    const stop = new AbortController();
    const { signal } = stop;
    const update = (change: (old: State) => State) => {
      if (!signal.aborted) setState((old) => ({ ...change(old.id === id ? old : {}), id }));
    };
    const run = async () => {
      const askedMs = Date.now();
      let waitMs = everyMs;
      try {
        const data = await load(
          (name, request) => inTurn(() => call(name, request, { signal, timeoutMs })),
          (partial) => update((old) => (old.isWhole ? old : { data: partial, askedMs })),
        );
        update(() => ({ data, askedMs, isWhole: true }));
        if (isCostly) await pause(REST_FACTOR * (Date.now() - askedMs));
      } catch (thrown) {
        const error = thrown as CallError;
        const isPassing = error.kind === "unavailable";
        if (isPassing) waitMs = RETRY_MS;
        update(({ tick: _, ...old }) => (isPassing ? { ...old, error } : { error }));
      }
      update((old) => ({ ...old, tick: tick ?? 0 }));
      if (waitMs === undefined) return;
      await pause(waitMs);
      if (!signal.aborted) setRound((count) => count + 1);
    };
    void run();
    return () => stop.abort();
  }, [id, round, followedMs]);
  const isBehind = state.id === id && state.tick !== undefined && state.tick !== (tick ?? 0);
  useEffect(() => {
    if (isBehind) setRound((count) => count + 1);
  }, [state, isBehind]);
  if (state.id !== id) return {};
  const { data, error, askedMs = 0 } = state;
  const isStale = data !== undefined && (error !== undefined || askedMs < followedMs);
  // Data that is not polled was current until the outage began, unless the tab was hidden.
  const sinceMs =
    everyMs === undefined && askedMs >= resumedMs ? Math.max(askedMs, outageMs) : askedMs;
  return { data, error, staleSinceMs: isStale ? sinceMs : undefined };
}

/** Loads the response to one API call. No call is made while `request` is undefined. */
export function useCall<Name extends CallName>(
  name: Name,
  request: RequestOf<Name> | undefined,
  options?: LoadOptions,
): Loaded<ResponseOf<Name>> {
  return useLoad(request, (ask) => ask(name, request as RequestOf<Name>), options);
}

/** A number that grows when a key under the prefix, if any, changes, and after each own write. */
export function useChanges(prefix: Key | undefined): number {
  const [tick, setTick] = useState(0);
  useEffect(() => {
    if (prefix === undefined) return undefined;
    const stop = new AbortController();
    const { signal } = stop;
    const follow = async () => {
      for (let after = 0; !signal.aborted;) {
        // If the watch fails, fall back to polling. The page's other calls will display the error.
        const seen = await call("wait", { prefix, after }, { signal }).catch(() => undefined);
        if (signal.aborted) return;
        if (seen?.hasChanged !== false) setTick((count) => count + 1);
        after = seen?.revision ?? 0;
        await pause(seen === undefined ? RETRY_MS : CHANGE_PAUSE_MS);
      }
    };
    void follow();
    return () => stop.abort();
  }, [prefix]);
  return tick + endedWrites.use();
}

export function Await<Data extends object>(props: {
  loaded: Loaded<Data>;
  children: (data: Data) => VNode;
}) {
  const { data, error, staleSinceMs } = props.loaded;
  // The page's notice about lost contact already has the cause.
  const isExplained = contact.use().lost !== undefined && error?.kind === "unavailable";
  const { omitted }: MaybeCutShort = data ?? {};
  return (
    <>
      <Problem error={isExplained ? undefined : error} />
      {staleSinceMs !== undefined && (
        <p class="notice warning" role="status">
          Out of date since {clockText(staleSinceMs)}.
        </p>
      )}
      {omitted !== undefined && <CutShort>{omitted}</CutShort>}
      {data !== undefined && (
        <div class={staleSinceMs === undefined ? "stack" : "stack stale"}>
          {props.children(data)}
        </div>
      )}
      {data === undefined && (error === undefined || isExplained) && (
        <p class="empty">{isExplained ? "Waiting for contact…" : "Loading…"}</p>
      )}
    </>
  );
}

/** Says what a view leaves out. */
export function CutShort({ children }: { children: ComponentChildren }) {
  return (
    <p class="notice accent" role="status">
      <b>Incomplete.</b> {children}
    </p>
  );
}
