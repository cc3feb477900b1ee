import { isTlsUrl } from "#base";
import type { Client, ClientOptions } from "#client";
import { refuseSurplus } from "#client/arguments";
import { holdingTimers, systemTimers } from "#host";
import { SILENT_LOGGER, type Timers, waitAtMost } from "#io";
import { findingText } from "#runbook";
import { checkBackupFlags } from "./config/backup-checks.ts";
import { embeddedConfigOf, readStartOptions, type StartMemberOptions } from "./embed-settings.ts";
import { type DiagnosedMember, runMember } from "./startup/running-member.ts";
import type { RunningMember } from "./startup/start-member.ts";

/**
 * How long a failed start waits until the directory is free, since opening the data cannot be
 * interrupted. If exceeded: it rejects, and the member is closed as soon as it has opened.
 */
const GIVE_UP_MS_MAX = 10_000;
const FAULT_POLL_MS = 1_000;
/** How many polls a member may spend on repairing itself. If exceeded: it has failed. */
const REPAIR_POLLS_MAX = 30;

/** A member in this process. `await using` closes it at the end of the block. */
export interface EmbeddedMember extends RunningMember {
  /** Returns a new client of this member, which is closed with it. */
  connect(options?: Omit<ClientOptions, "endpoints">): Promise<Client>;
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * Starts a member in this process and resolves once it serves clients. If it cannot start, rejects
 * with a ConfigError, HostError or DataDirectoryError whose message is meant for operators. It
 * installs no signal handlers, never exits, and reads no ETCD_* variables or configuration file.
 */
export async function startEmbedded(options: StartMemberOptions): Promise<EmbeddedMember> {
  refuseSurplus("startMember", arguments, 1);
  const read = readStartOptions(options, "startMember");
  const { signal, timeoutMs = Number.POSITIVE_INFINITY, logger = SILENT_LOGGER } = read;
  const { config, warnings } = embeddedConfigOf(read);
  signal?.throwIfAborted();
  for (const warning of warnings) logger.warn(warning);
  const givenUp = Promise.withResolvers<never>();
  const abort = (): void => givenUp.reject(signal?.reason);
  signal?.addEventListener("abort", abort);
  const timer = holdingTimers.after(Math.max(0, timeoutMs), () => {
    const advice = "check that a quorum of its cluster runs, or pass a logger to see why";
    givenUp.reject(new Error(`the member did not serve within ${timeoutMs} ms; ${advice}`));
  });
  const starting = checkBackupFlags(config.flags)
    .then(() => runMember(config, logger))
    .then(asGuest);
  const serving = starting.then(async (member) => {
    const failure = await Promise.race([member.serving, member.failed]);
    if (failure !== undefined) throw failure;
    return member;
  });
  try {
    return await Promise.race([serving, givenUp.promise]);
  } catch (error) {
    const closed = Promise.allSettled([starting.then((member) => member.close())]);
    await waitAtMost(holdingTimers, GIVE_UP_MS_MAX, closed);
    throw error;
  } finally {
    timer.cancel();
    signal?.removeEventListener("abort", abort);
  }
}

export function asGuest(member: DiagnosedMember, timers: Timers = systemTimers): EmbeddedMember {
  const clients: Client[] = [];
  const stuck = Promise.withResolvers<Error>();
  // The server stays up with such a fault, so that `holdfast health` can report it to an operator.
  let polls = 0;
  const poll = timers.every(FAULT_POLL_MS, () => {
    const fault = member.faults().find(({ isBlocking }) => isBlocking);
    polls = fault === undefined ? 0 : polls + 1;
    if (fault?.state === "data-directory-lost" || (fault && polls > REPAIR_POLLS_MAX)) {
      stuck.resolve(new Error(findingText(fault)));
    }
  });
  let closed: Promise<void> | undefined;
  const close = (): Promise<void> => {
    poll.cancel();
    for (const client of clients.splice(0)) client.close();
    return (closed ??= member.close());
  };
  const connect: EmbeddedMember["connect"] = async (options) => {
    if (typeof (options ?? {}) !== "object" || (options && "endpoints" in options)) {
      throw new TypeError("member.connect takes the options of a client, without endpoints");
    }
    // Loaded only now, so that a program without a client does not pay for the library.
    const library = await import("#client");
    if (closed !== undefined) throw new Error("cannot connect to a member that has been closed");
    const endpoints = member.clientUrls.filter((url) => !options?.tls || isTlsUrl(url));
    const client = library.connect({
      ...options,
      endpoints: endpoints.length > 0 ? endpoints : member.clientUrls,
    });
    clients.push(client);
    return client;
  };
  // These are getters, since the values change when the member restarts.
  return {
    get clientUrls() {
      return member.clientUrls;
    },
    get metricsUrls() {
      return member.metricsUrls;
    },
    get memberId() {
      return member.memberId;
    },
    get clusterId() {
      return member.clusterId;
    },
    serving: member.serving,
    failed: Promise.race([member.failed, stuck.promise]),
    connect,
    close,
    [Symbol.asyncDispose]: close,
  };
}
