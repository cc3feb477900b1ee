/**
 * Serves the local socket through which `holdfast disaster` asks a running agent or member to check
 * the cluster and to recover it.
 */
import { resolve } from "node:path";
import { errorText } from "#base";
import { serveAgentSocket } from "#disaster/socket";
import { systemClock, systemTimers } from "#host";
import { type Logger, sleep, waitAtMost } from "#io";
import {
  type BackupSide,
  checkDisaster,
  checkRestore,
  discardLateWrites,
  type DisasterPlan,
  hasGivenWay,
  type HostFacts,
  type Hosts,
  unreadBackupsText,
  untilOthersStop,
} from "#recovery";
import { isS3Url } from "#s3/location";
import type { ServerConfig } from "../config/config.ts";

/**
 * How long `holdfast disaster` waits for the list of backups. The wait is limited because the
 * disaster may have destroyed the backup location too.
 */
const BACKUPS_WAIT_MS = 15_000;

const SERVICE_IS_BACK =
  "The service is back. Hosts that run or return with their data join it and move that data\n" +
  "aside. A host stays out if it has writes that you did not agree to discard. If this host has\n" +
  'moved, the hosts at the old addresses stay out too. "holdfast health" shows them.\n';
const NEW_AGENTS = "New hosts join by themselves.\n";
const NEW_MEMBERS = 'Add new hosts with "holdfast ctl member add" (docs/operating/cluster.md).\n';

/** The variables that say how to reach a bucket. */
const BUCKET_VARIABLE = /^(AWS_|HOME$|(HTTPS?|NO)_PROXY$)/i;

const CHOSEN_TOO =
  "the other side was chosen at the same time, so this host's data is out of service, but not " +
  'deleted; run "holdfast health" to see which side serves, and choose on one side only';

export interface DisasterHost {
  report(): HostFacts;
  freshHosts(): Promise<Hosts>;
  /** Why the last request to a peer URL failed, if it did. */
  errorAt(url: string): string | undefined;
  /** Commits the operator's decision to keep this host's timeline, which must have a leader. */
  keep(plan: DisasterPlan): Promise<void>;
  withMemberStopped<T>(work: () => Promise<T>): Promise<T>;
}

export interface DisasterOptions {
  readonly host: DisasterHost;
  readonly config: ServerConfig;
  /** Returns the surviving hosts' zones, with notes on how a recovery treats them. Fleets only. */
  readonly zones?: () => { readonly names: string[]; readonly notes: string[] };
  /** Resolves when the member that was started last answers clients. */
  readonly serving: () => Promise<void>;
  readonly logger: Logger;
}

export function serveDisaster(options: DisasterOptions): ReturnType<typeof serveAgentSocket> {
  const { host, config, logger } = options;
  const place = {
    directory: resolve(config.dataDirectory),
    walDirectory: config.walDirectory && resolve(config.walDirectory),
  };
  return serveAgentSocket(place.directory, {
    check: async () => {
      const backups = await backupsOrError(options);
      const check = checkDisaster(await host.freshHosts(), systemClock.wallMs(), backups);
      const notes =
        check.plan?.kind === "recover"
          ? [...silences(host), ...(options.zones?.().notes ?? [])]
          : [];
      return { ...check, text: check.text + notes.map((note) => `${note}\n`).join("") };
    },
    checkRestore: async () => {
      const found = await backupsOrError(options);
      const backups = typeof found === "string" ? [] : found;
      const hosts = await host.freshHosts();
      const site = {
        ...{ hosts, backups, location: absoluteLocation(config.flags["backup-location"]) },
        env: Object.fromEntries(
          Object.entries(process.env).filter(([name]) => BUCKET_VARIABLE.test(name)),
        ),
        allowsInstanceMetadata: config.flags["backup-instance-metadata"],
      };
      const notes = [
        ...(typeof found === "string" ? [unreadBackupsText(found)] : []),
        ...(options.zones?.().notes ?? []),
      ];
      return {
        ...checkRestore(hosts, backups),
        text: notes.map((note) => `${note}\n`).join(""),
        site,
      };
    },
    carryOut: async (plan, draftId) => {
      const before = host.report();
      const pause = (): Promise<unknown> => sleep(systemTimers, config.flags["election-timeout"]);
      let text = "This host's data is kept. Any host with other data moves it aside, and joins.\n";
      if (plan.kind === "keep") {
        logger.warn("discarding the writes of another timeline, as the operator asked");
        await host.keep(plan);
      } else {
        const source = plan.kind === "restore" ? "a backup" : "this host's data";
        logger.warn(`recovering the cluster from ${source}, as the operator asked`);
        const zones = options.zones?.().names ?? [];
        const { recoverStopped, restoreStopped } = await import("./disaster-work.ts");
        text = await host.withMemberStopped(() =>
          plan.kind === "restore"
            ? restoreStopped(place, { draftId, before }, plan, zones)
            : recoverStopped(place, plan, zones),
        );
        text += `\n${SERVICE_IS_BACK}${options.zones ? NEW_AGENTS : NEW_MEMBERS}`;
        await options.serving();
      }
      const chosen = plan.kind === "restore" ? host.report() : before;
      if (plan.isContested) await untilOthersStop(host, pause);
      if (hasGivenWay(chosen, host.report())) throw new Error(CHOSEN_TOO);
      if (plan.kind !== "restore") return text;
      return discardLateWrites(host, plan, () => backupsOrError(options), pause).then(
        () => text,
        (error: unknown) =>
          `${text}WARNING: some hosts may stay out for their last writes (${errorText(error)}); ` +
          'run "holdfast disaster" here if "holdfast health" asks for it.\n',
      );
    },
  });
}

/** The command that reads the location has another working directory. */
function absoluteLocation(location: string): string {
  return location === "" || isS3Url(location) ? location : resolve(location);
}

/** What asking the other members has failed with. An expired certificate is no lost host. */
function silences(host: DisasterHost): string[] {
  return (host.report().member?.members ?? []).flatMap(({ id, name, peerUrls: [url = ""] }) => {
    const error = host.errorAt(url);
    return error === undefined ? [] : `${name || id} does not respond at ${url} (${error}).`;
  });
}

async function backupsOrError({
  config,
  logger,
}: DisasterOptions): Promise<readonly BackupSide[] | string> {
  const { readBackups } = await import("./disaster-work.ts");
  const found = await waitAtMost(
    systemTimers,
    BACKUPS_WAIT_MS,
    readBackups(config, logger).catch(errorText),
  );
  return found ?? `no response within ${BACKUPS_WAIT_MS / 1_000} s`;
}
