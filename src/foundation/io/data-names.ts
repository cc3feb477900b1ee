/** The names in a data directory that `host` needs too. datadir/layout.ts declares the entries. */
export const DATA_NAMES = {
  lock: "lock",
  lostAndFound: "lost+found",
  member: "member",
  format: "format",
  store: "store",
  wal: "wal",
  snap: "snap",
} as const;
