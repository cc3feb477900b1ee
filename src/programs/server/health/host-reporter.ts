/** Puts together the health report of a host, whether it runs a member or stands by. */
import type { HealthReport } from "#assessment";
import { NEARLY_USED_SHARE } from "#base";
import type { HostHealth, Reporter } from "#exchange";
import { countDescriptors, descriptorLimit, systemClock, systemTimers } from "#host";
import { waitAtMost } from "#io";
import { diagnose, type Finding, type Place } from "#runbook";
import { fingerprint, fingerprintsOf, type InEffect } from "./fingerprints.ts";
import type { Published } from "./revocations.ts";

/**
 * The longest wait for the count of open file descriptors. A hung disk can block the whole thread
 * pool, and the report must still be sent.
 */
const DESCRIPTORS_WAIT_MS = 250;

/** The part of the report that comes from the member, or from the standby. */
export interface RoleState
  extends Pick<HealthReport, "member" | "agent" | "clientUrls" | "faults"> {
  readonly backupDirectory?: HostHealth["backupDirectory"];
  readonly incarnation?: string | undefined;
  readonly retention?: InEffect["retention"];
  readonly findings: (isRoot: boolean) => readonly Finding[];
}

export interface HostReporterOptions {
  readonly host: InEffect;
  readonly place: Place;
  readonly revocations: { readonly published: Published };
  readonly clusterId: () => string | undefined;
  readonly role: () => Promise<RoleState>;
}

export class HostReporter implements Reporter {
  readonly clusterId: () => string | undefined;
  readonly #options: HostReporterOptions;
  #settings: { readonly digest: string; readonly sinceMs: number } | undefined;
  /** The report being built, which concurrent callers share. */
  #reporting: Promise<HostHealth> | undefined;

  constructor(options: HostReporterOptions) {
    this.#options = options;
    this.clusterId = options.clusterId;
  }

  report(): Promise<HostHealth> {
    this.#reporting ??= this.#report().finally(() => (this.#reporting = undefined));
    return this.#reporting;
  }

  revocations(): object {
    return this.#options.revocations.published.lists;
  }

  async #report(): Promise<HostHealth> {
    const { host, place, role } = this.#options;
    const { name, flags } = host.config;
    // Reload the TLS files for the report. They are otherwise reloaded only during a handshake, and
    // a port may see none for months.
    const ofFiles = [host.clientTls, host.peerTls, host.diallingTls];
    const [{ findings, retention, ...state }, used = 0] = await Promise.all([
      role(),
      waitAtMost(systemTimers, DESCRIPTORS_WAIT_MS, countDescriptors()),
      ...ofFiles.map(async (tls) => tls?.refreshFiles()),
    ]);
    const limit = descriptorLimit();
    const failures = new Set(ofFiles.flatMap((tls) => tls?.failure ?? []));
    const ofHost = [
      ...Array.from(failures, (failure) => diagnose("tls-files-unusable", { name, failure })),
      ...(used > NEARLY_USED_SHARE * limit
        ? [diagnose("file-descriptors", { name, place, used, limit })]
        : []),
    ];
    const { current, next, previous } = host.secret?.file ?? {};
    const settings = fingerprintsOf({ ...host, retention });
    return {
      ...state,
      name,
      place,
      findings: [...findings(true), ...ofHost],
      findingsForUsers: [...findings(false), ...ofHost],
      settings,
      secrets: current && { current: current.id, next: next?.id, previous: previous?.id },
      unchangedSeconds: this.#unchangedMs(fingerprint(settings)) / 1000,
      wallMs: systemClock.wallMs(),
      encryptsBackups: flags["backup-location"] !== "" && flags["backup-encrypt-to"].length > 0,
      revocations: this.#options.revocations.published.digest,
    };
  }

  #unchangedMs(digest: string): number {
    const nowMs = systemClock.monotonicMs();
    this.#settings ??= { digest, sinceMs: nowMs - process.uptime() * 1000 };
    if (this.#settings.digest !== digest) this.#settings = { digest, sinceMs: nowMs };
    return nowMs - this.#settings.sinceMs;
  }
}
