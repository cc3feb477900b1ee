/**
 * The reads, transactions and watches of test/support/model/, on keys of their own, and their
 * checks.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Prng } from "#base";
import { checkRun } from "../../support/model/checker.ts";
import type { Endpoint, WatchHandle } from "../../support/model/endpoint.ts";
import type { Problem } from "../../support/model/history.ts";
import { type Profile, profileNamed } from "../../support/model/profiles.ts";
import { Traffic } from "../../support/model/traffic.ts";
import { chronicleOf } from "../robustness/chronicle.ts";
import { HistoryWatcher } from "../robustness/history-watcher.ts";
import type { Connection } from "./application.ts";

const REOPEN_MS = 500;
const MIXED = profileNamed("mixed");
const LIGHT: Profile = {
  ...MIXED,
  clients: 2,
  restMaxMs: 1_000,
  // Only transactions delete, so that the revision stands still under NOSPACE.
  weights: { ...MIXED.weights, put: 10, txn: 25, deleteKey: 0, deleteRange: 0 },
  leaseClients: 0,
  controllers: 0,
  hasAlarms: false,
  watchers: 1,
  watchOffsetMax: 5,
  compactEveryMs: 0,
};

/** Maps the keys in a request or a response. */
function rekeyed<T>(message: T, map: (key: string) => string): T {
  return JSON.parse(JSON.stringify(message), (name, value) =>
    (name === "key" || name === "rangeEnd") && value !== "" ? map(value) : value,
  ) as T;
}

/** What the clients have seen since the cluster began, or was last restored. */
export class History {
  readonly #prefix: string;
  readonly #random: Prng;
  readonly #connections: () => readonly Connection[];
  readonly #traffic: Traffic;
  readonly #watcher: HistoryWatcher;

  /** `connections` returns one for each host, or none while the clients are to rest. */
  constructor(number: number, connections: () => readonly Connection[]) {
    this.#prefix = `/model/${number}/`;
    this.#random = new Prng(number);
    this.#connections = connections;
    const endpoints = () => connections().map((each) => this.#endpoint(each.host, () => each));
    const world = { endpoints, sleep, nowMs: () => performance.now() };
    this.#traffic = new Traffic(world, LIGHT, this.#random);
    const anywhere = this.#endpoint("any host", () => this.#pick());
    this.#watcher = new HistoryWatcher(anywhere, this.#traffic.side.recorder);
    this.#traffic.start();
  }

  /** The revision of the last change that was made and then seen by a watch. */
  get watchedRevision(): number {
    return this.#watcher.revision;
  }

  end(): void {
    this.#traffic.side.isOver = true;
    this.#watcher.drop();
  }

  problems(): Problem[] {
    const { recorder, known } = this.#traffic.side;
    const { chronicle, problems } = chronicleOf(recorder);
    // The revisions that the watcher passed over changed other keys.
    for (const { client, responses } of recorder.watches) {
      const shown = responses.flatMap(({ events }) => events.map(({ pair }) => pair.modRevision));
      if (client !== "historyWatcher") continue;
      for (let at = shown[0] ?? 0; at < (shown.at(-1) ?? 0); at += 1) {
        if (!chronicle.has(at)) chronicle.set(at, []);
      }
    }
    const record = { ...this.#traffic.record(chronicle, known), hasOtherWriters: true };
    // The operator may have compacted to any revision.
    const ending = { compactedRevision: Infinity, leasesLeft: [], leaseToleranceMs: 0, stores: [] };
    return [...problems, ...checkRun(record, ending)];
  }

  #pick(): Connection | undefined {
    const connections = this.#connections();
    return connections.length === 0 ? undefined : this.#random.pick(connections);
  }

  #endpoint(name: string, connect: () => Connection | undefined): Endpoint {
    const outgoing = <T>(message: T) => rekeyed(message, (key) => this.#prefix + key);
    const incoming = <T>(message: T) => rekeyed(message, (key) => key.slice(this.#prefix.length));
    return {
      name,
      async call(request, timeoutMs) {
        const connection = connect()!;
        const outcome = await (await connection.endpoint()).call(outgoing(request), timeoutMs);
        // The next one logs in again.
        if (outcome.kind === "unknown") connection[Symbol.dispose]();
        return incoming(outcome);
      },
      watch(request, handlers) {
        const opened = sleep(REOPEN_MS).then(async (): Promise<WatchHandle | void> => {
          const endpoint = await connect()?.endpoint();
          if (endpoint === undefined) return handlers.ended();
          const response: typeof handlers.response = (each) => handlers.response(incoming(each));
          return endpoint.watch(outgoing(request), { ...handlers, response });
        });
        return {
          requestProgress: () => void opened.then((handle) => handle?.requestProgress()),
          close: () => void opened.then((handle) => handle?.close()),
        };
      },
    };
  }
}
