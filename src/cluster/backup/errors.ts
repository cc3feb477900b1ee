/** The backups cannot be restored as requested. The message names the file or directory. */
export class BackupRefused extends Error {
  constructor(message: string, options?: { cause: unknown }) {
    super(message, options);
    this.name = "BackupRefused";
  }
}

/** Log entries are missing between two backup files. A restore cannot cross such a gap. */
export class BackupGap extends BackupRefused {}

/** This member's state differs from the cluster's, so it must not be backed up. */
export class MemberQuarantined extends Error {
  constructor() {
    super("the member is quarantined: its data differs from the cluster's");
    this.name = "MemberQuarantined";
  }
}

/** The member is shutting down and the backup in progress was abandoned. Not a failure. */
export class BackupStopped extends Error {
  constructor() {
    super("backup canceled: the member is shutting down");
    this.name = "BackupStopped";
  }
}

/** The member switched to another backup directory during a backup. This is not a failure. */
export class DirectoryLeft extends BackupStopped {
  override readonly message = "backup canceled: the member continues in another directory";
}
