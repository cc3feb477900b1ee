/** What is there cannot be restored as asked; the message names the file or the place. */
export class BackupRefused extends Error {
  constructor(message: string, options?: { cause: unknown }) {
    super(message, options);
    this.name = "BackupRefused";
  }
}

/** The state of this member is not the cluster's: another member has the backups that count. */
export class MemberQuarantined extends Error {
  constructor() {
    super("the member is quarantined: its data differs from the cluster's");
    this.name = "MemberQuarantined";
  }
}

/** The member is closing: what was under way is given up, and no failure. */
export class BackupStopped extends Error {
  constructor() {
    super("backup canceled: the member is shutting down");
    this.name = "BackupStopped";
  }
}
