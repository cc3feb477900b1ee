/**
 * Defines a feature, which is a part of the server such as backups or the audit log. `Parts`
 * collects the features' findings and metrics, and closes everything in order at shutdown.
 */
import { errorText } from "#base";
import type { Logger } from "#io";
import type { MetricSource } from "#prometheus";
import type { Finding } from "#runbook";

/** The stages of shutdown, in order. Within a stage, the part that started last closes first. */
const STAGES = [
  // In this stage, clients are still served. Use it to close anything that keeps their calls open.
  "serving",
  // In this stage, open calls are ended, and then client connections are closed.
  "calls",
  // In this stage, all clients are gone. The member keeps running until the stage ends.
  "member",
  "last",
] as const;

interface Closing {
  readonly stage: (typeof STAGES)[number];
  readonly run: () => Promise<void> | void;
}

/** A started feature. Every field is required, so set those that do not apply to `undefined`. */
export interface Feature<Service = undefined> {
  /** What the client API and later features may call. */
  readonly service: Service;
  readonly close: Closing | undefined;
  /** Findings for authenticated users. They do not appear on /readyz, so they may contain paths. */
  readonly findings: ((isRoot: boolean) => readonly Finding[]) | undefined;
  readonly metrics: readonly MetricSource[] | undefined;
}

/** A feature that has loaded its code and opened its output, before the member opens. */
export interface Prepared<Needs, Service = undefined> {
  /**
   * Starts the feature. It is called in the same event-loop iteration in which the member opens,
   * before the member applies any entry.
   */
  readonly start: (needs: Needs) => Feature<Service>;
  /** Called instead of `close` if the server's start fails before the feature has started. */
  readonly abandon: Closing["run"] | undefined;
}

/** Everything that a server has started so far. */
export class Parts {
  readonly #logger: Pick<Logger, "error">;
  readonly #closings = new Set<Closing>();
  readonly #features: Feature<unknown>[] = [];
  #closed: Promise<void> | undefined;

  constructor(logger: Pick<Logger, "error">) {
    this.#logger = logger;
  }

  /**
   * Registers cleanup for the parts that are not features: the directories, the ports and the
   * member.
   */
  atClose(stage: Closing["stage"], run: Closing["run"]): void {
    this.#closings.add({ stage, run });
  }

  add<Service>(feature: Feature<Service>): Service {
    this.#features.push(feature);
    if (feature.close !== undefined) this.#closings.add(feature.close);
    return feature.service;
  }

  /**
   * Returns the function that starts the feature. `prepared` is undefined if the feature is off.
   */
  prepare<Needs, Service>(
    prepared: Prepared<Needs, Service> | undefined,
  ): (needs: Needs) => Service | undefined {
    if (prepared === undefined) return () => undefined;
    const abandoning: Closing = { stage: "last", run: () => prepared.abandon?.() };
    this.#closings.add(abandoning);
    return (needs) => {
      const service = this.add(prepared.start(needs));
      this.#closings.delete(abandoning);
      return service;
    };
  }

  readonly findings = (isRoot: boolean): Finding[] =>
    this.#features.flatMap(({ findings }) => findings?.(isRoot) ?? []);

  metrics(): MetricSource[] {
    return this.#features.flatMap(({ metrics }) => metrics ?? []);
  }

  /** Closes every part once, even if some fail. Logs each error, and rejects with the first. */
  close(): Promise<void> {
    return (this.#closed ??= this.#closeAll());
  }

  async #closeAll(): Promise<void> {
    const latestFirst = [...this.#closings].reverse();
    const ordered = STAGES.flatMap((now) => latestFirst.filter(({ stage }) => stage === now));
    const errors: unknown[] = [];
    for (const { run } of ordered) {
      try {
        await run();
      } catch (error) {
        errors.push(error);
        this.#logger.error("failed to close a part of the server", { error: errorText(error) });
      }
    }
    if (errors.length > 0) throw errors[0];
  }
}

/** Runs `start`, which registers what it opens in `parts`. If `start` fails, closes those parts. */
export async function compose<T>(
  logger: Pick<Logger, "error">,
  start: (parts: Parts) => Promise<T>,
): Promise<T> {
  const parts = new Parts(logger);
  try {
    return await start(parts);
  } catch (error) {
    // Rethrow the error of the start. Errors while closing are only logged.
    await Promise.allSettled([parts.close()]);
    throw error;
  }
}
