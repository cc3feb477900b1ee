/**
 * `top --by client` and `top --by prefix`, which show the clients or key prefixes that cause the
 * most load.
 */
import { CLEAR_SCREEN, errorText } from "#base";
import { badArgs, CliError, countFlag, durationFlag, Exit, type Flags, textFlag } from "#cli";
import {
  type ClusterLoad,
  LOAD_COLUMNS,
  LOAD_RETAINED_SECONDS,
  type LoadColumn,
  pollLoad,
} from "#health-report";
import { holdingTimers } from "#host";
import { sleep } from "#io";
import type { Context } from "../context.ts";
import { clusterReaderOf } from "../health/cluster-reader.ts";
import { loadJson, loadPage, type LoadView } from "./load-page.ts";

/**
 * The timeout for polling a member. It is longer than in plain `top`, because this view is used
 * when members are overloaded.
 */
const POLL_TIMEOUT_MS = 3_000;
const UNLIMITED = Number.MAX_SAFE_INTEGER;
const SORTS = LOAD_COLUMNS.map(({ name }) => name);
const FOOTER = "b: client or prefix   s: sort by the next column   q: quit";

export const LOAD_FLAGS = [
  textFlag("sort", "time", `with --by, the column to sort by: ${SORTS.join(", ")}`, SORTS),
  durationFlag("window", "5s", "with --by, the period to average over, up to 1h"),
  durationFlag("ago", "0s", "with --by, how long ago the period ended"),
  countFlag("limit", 30, "with --by, the most rows to show"),
];

export async function showLoad(context: Context, flags: Flags, by: LoadView["by"]): Promise<void> {
  const view = viewOf(flags, by);
  const { io } = context;
  const format = context.requireFormat("simple", "json");
  const client = await context.client();
  const reader = clusterReaderOf(context, client, POLL_TIMEOUT_MS);
  const poll = (asked: LoadView): Promise<ClusterLoad> => pollLoad(reader, client.endpoints, asked);
  const load = await poll(view);
  if (format === "simple" && io.isTerminal && !flags.on("once")) {
    return await showLive(context, flags.durationMs("interval"), { view, load }, poll);
  }
  const screen = { title: now(), columns: UNLIMITED, lines: UNLIMITED };
  context.out(format === "json" ? loadJson(load, view) : loadPage(load, view, screen));
  if (load.members.every(({ seconds }) => seconds === 0)) {
    throw new CliError("no member has counts for this period", Exit.ERROR);
  }
}

function viewOf(flags: Flags, by: LoadView["by"]): LoadView {
  const sort = LOAD_COLUMNS.find(({ name }) => name === flags.text("sort"));
  if (sort === undefined) throw badArgs(`--sort must be one of ${SORTS.join(", ")}`);
  const seconds = Math.round(flags.durationMs("window") / 1000);
  const agoSeconds = Math.round(flags.durationMs("ago") / 1000);
  const limit = flags.count("limit");
  if (seconds < 1) throw badArgs("--window must be at least 1s");
  if (agoSeconds < 0) throw badArgs("--ago must not be negative");
  if (seconds + agoSeconds > LOAD_RETAINED_SECONDS) {
    throw badArgs("--window and --ago must add up to at most 1h: members keep no older data");
  }
  if (limit < 1) throw badArgs("--limit must be at least 1");
  return { by, sort, seconds, agoSeconds, limit };
}

/**
 * Redraws the view after each interval and each keystroke, until the user types q or Ctrl-C. It
 * keeps running if a poll fails.
 */
async function showLive(
  context: Context,
  intervalMs: number,
  first: { readonly view: LoadView; readonly load: ClusterLoad },
  poll: (view: LoadView) => Promise<ClusterLoad>,
): Promise<void> {
  const { io } = context;
  const draw = (load: ClusterLoad, shown: LoadView): string => {
    // A terminal of unknown size reports 0.
    const size = { columns: io.columns || UNLIMITED, lines: io.rows || UNLIMITED };
    return loadPage(load, shown, { title: now(), ...size, footer: FOOTER });
  };
  let { view } = first;
  let wake = new AbortController();
  const stop = new AbortController();
  const unhook = io.onInterrupt(() => stop.abort());
  const stopReading = io.onTyped((text) => {
    if (isQuitKey(text)) stop.abort();
    view = Array.from(text).reduce(afterKey, view);
    wake.abort();
  });
  try {
    let page = draw(first.load, view);
    while (!stop.signal.aborted) {
      context.out(CLEAR_SCREEN + page);
      await sleep(holdingTimers, intervalMs, AbortSignal.any([stop.signal, wake.signal]));
      if (stop.signal.aborted) return;
      wake = new AbortController();
      const asked = view;
      page = await poll(asked).then(
        (load) => draw(load, asked),
        (error: unknown) => `${errorText(error)}\n`,
      );
    }
  } finally {
    stopReading?.();
    unhook();
  }
}

function afterKey(view: LoadView, key: string): LoadView {
  if (key === "b") return { ...view, by: view.by === "client" ? "prefix" : "client" };
  if (key !== "s") return view;
  const next = (LOAD_COLUMNS.indexOf(view.sort) + 1) % LOAD_COLUMNS.length;
  return { ...view, sort: LOAD_COLUMNS[next] as LoadColumn };
}

/** Whether the input has q or Ctrl-C, which arrives as a character in raw mode. */
export function isQuitKey(text: string): boolean {
  return /[q\u0003]/.test(text);
}

function now(): string {
  return new Date().toISOString();
}
