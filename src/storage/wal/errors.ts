/** The location and description of WAL corruption. */
export interface WalFault {
  readonly path: string;
  /** Byte position of the frame or field in the file. */
  readonly offset: number;
  readonly found: string;
  readonly wanted: string;
}

const MEMBER_REMEDY =
  "restore the whole data directory from a copy or a backup, or restore the store alone " +
  "(docs/operating/one-member.md)";

/**
 * The WAL has damage that a crash cannot explain. The member must not start from it, because
 * entries that it acknowledged may be missing.
 */
export class WalCorrupt extends Error {
  readonly path: string;
  readonly offset: number;
  readonly found: string;
  readonly wanted: string;

  constructor(fault: WalFault, remedy = MEMBER_REMEDY) {
    super(
      `write-ahead log ${fault.path} is corrupt at offset ${fault.offset}: ` +
        `found ${fault.found}, wanted ${fault.wanted}; ${remedy}`,
    );
    this.name = "WalCorrupt";
    this.path = fault.path;
    this.offset = fault.offset;
    this.found = fault.found;
    this.wanted = fault.wanted;
  }
}

/** A write or sync failed, or the log was closed: nothing can be appended any more. */
export class WalFailed extends Error {
  constructor(message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = "WalFailed";
  }
}
