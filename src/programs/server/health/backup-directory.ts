/** Lists whose backups a member sees, so that the hosts can tell whether they share a directory. */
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

  /** Undefined without a prompt result. A hung mount holds only one thread. */
  async read(incarnation: string | undefined): Promise<HostHealth["backupDirectory"]> {
    const path = this.#path;
    if (path === "" || incarnation === undefined || this.#isListing) return undefined;
    this.#isListing = true;
    // The backups themselves report a directory that cannot be read.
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
