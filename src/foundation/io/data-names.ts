/** File names in a data directory that the `host` module needs. datadir/layout.ts has them all. */
export const DATA_NAMES = {
  lock: "lock",
  lostAndFound: "lost+found",
  journal: "conversion.json",
  oldMove: "agent.moving",
  oldRecovery: "disaster.ready",
  member: "member",
  format: "format",
  store: "store",
  wal: "wal",
  snap: "snap",
} as const;
