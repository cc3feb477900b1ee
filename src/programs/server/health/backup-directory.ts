/**
 * Lists the members that have backups in this host's backup directory. The health check uses the
 * list to tell whether the hosts share one directory.
 */
import { readdir } from "node:fs/promises";
import type { HostHealth } from "#exchange";
import { systemTimers } from "#host";
import { waitAtMost } from "#io";
import { isS3Url } from "#s3/location";

const WAIT_MS = 200;

export class BackupDirectory {
  readonly #path: string;
  #isListing = false;

  constructor(location: string) {
    this.#path = isS3Url(location) ? "" : location.replace(/\/+$/, "");
  }

  /**
   * Lists the backup directory, or returns undefined if that takes too long. Only one listing runs
   * at a time, so a hung mount blocks at most one thread.
   */
  async read(incarnation: string | undefined): Promise<HostHealth["backupDirectory"]> {
    const path = this.#path;
    if (path === "" || incarnation === undefined || this.#isListing) return undefined;
    this.#isListing = true;
    // Ignore read errors here: the backup feature already reports an unreadable directory.
    const listing = readdir(path)
      .catch(() => undefined)
      .finally(() => (this.#isListing = false));
    const names = await waitAtMost(systemTimers, WAIT_MS, listing);
    const memberIds = names
      ?.filter((name) => name.startsWith(incarnation))
      .map((name) => name.slice(name.lastIndexOf("-") + 1));
    return memberIds && { path, memberIds };
  }
}
