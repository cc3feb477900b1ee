/** Opens a backup location, and reads the files in it. */
import type { Disk, ObjectStore } from "#io";
import { DirectoryStore } from "./directory-store.ts";

/** What the user gave for access to a location. */
export interface LocationAccess {
  /** Files with age identities, for reading encrypted backups. */
  readonly identityFiles?: readonly string[];
  /** Lets a bucket's credentials come from the instance metadata service. */
  readonly allowsInstanceMetadata?: boolean;
}

export class BackupLocation {
  readonly store: ObjectStore;
  /** The same as `store` if the location is a directory. */
  readonly local: DirectoryStore | undefined;

  constructor(store: ObjectStore) {
    this.store = store;
    this.local = store instanceof DirectoryStore ? store : undefined;
  }

  /** Streams the plain content of the backup file at `path`, in chunks that the caller owns. */
  read(path: string): AsyncIterable<Uint8Array> {
    return this.store.read(path);
  }

  /** The file system path of a backup file that can be read in place; else undefined. */
  plainPathOf(path: string): string | undefined {
    return this.local?.describe(path);
  }

  close(): Promise<void> {
    return this.store.close();
  }
}

/** Makes no request, so it succeeds for a location that is missing or unreachable. */
export function openLocation(
  text: string,
  options: LocationAccess & { readonly disk: Disk },
): Promise<BackupLocation> {
  return Promise.resolve(new BackupLocation(new DirectoryStore(options.disk, text)));
}

/** Opens a location for the duration of `use`. */
export async function withLocation<T>(
  text: string,
  options: LocationAccess & { readonly disk: Disk },
  use: (location: BackupLocation) => Promise<T>,
): Promise<T> {
  const location = await openLocation(text, options);
  try {
    return await use(location);
  } finally {
    await location.close();
  }
}

/** The name of `name` in `directory`, relative to the location's root. "" is the root. */
export function pathIn(directory: string, name: string): string {
  return directory === "" ? name : `${directory}/${name}`;
}
