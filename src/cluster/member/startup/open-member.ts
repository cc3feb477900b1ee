/**
 * A member's start, with or without an agent: gather the facts, decide, act, and repeat if the
 * action has changed the facts (ARCHITECTURE.md, "The path of a start").
 *
 * Invariant: an attempt that repeats has made its change durable and closed its files, so a crash
 *            between two attempts changes nothing.
 */
import { assert } from "#base";
import { DataDirectoryError, findEtcdStore, writeRejoin } from "#datadir";
import type { EventLog } from "#integrity";
import { sleep } from "#io";
import type { PeerReport } from "#peer-api";
import {
  decideStart,
  type ForeignWalFacts,
  type LostWalFacts,
  type StartDecision,
} from "#recovery";
import type { RaftMember } from "../raft-member.ts";
import { abandonLog } from "./abandon-log.ts";
import { type Assembled, create, resume } from "./assemble.ts";
import { warnOfSilentPeers } from "./force-new-cluster.ts";
import { gather, type Gathered, openDirectory } from "./gather.ts";
import type { Opening, OpenMemberOptions } from "./options.ts";
import { queryPeersUntil } from "./query-peers.ts";

/** The outcomes of an attempt after which the start begins again. */
export type Repeat =
  /** The store and the WAL were moved aside. The event log is reused to keep its event counts. */
  | { readonly kind: "wal-replaced"; readonly eventLog: EventLog }
  /**
   * A decision to rejoin has been written to disk. The next attempt moves the old data aside and
   * joins the cluster.
   */
  | { readonly kind: "rejoin-recorded" }
  /** The member has stored its cluster's etcd version, and must be configured for it. */
  | { readonly kind: "version-adopted" };

export type StartOutcome<Member> = { readonly kind: "started"; readonly member: Member } | Repeat;

export async function untilStarted<Member>(
  attempt: (previous: Repeat | undefined) => Promise<StartOutcome<Member>>,
): Promise<Member> {
  let outcome = await attempt(undefined);
  while (outcome.kind !== "started") outcome = await attempt(outcome);
  return outcome.member;
}

/**
 * Makes one attempt to start. A started member accepts peer messages and runs Raft. Rejects if the
 * process must exit.
 */
export async function openMember(
  options: OpenMemberOptions,
  previous?: Repeat,
): Promise<StartOutcome<RaftMember>> {
  const isWalNew = previous?.kind === "wal-replaced";
  const opening = await openDirectory(options, isWalNew ? previous.eventLog : undefined);
  const facts = await gather(opening, isWalNew);
  let outcome: Assembled | Repeat | undefined;
  try {
    outcome = await act(opening, facts, decideStart(facts));
  } finally {
    if (outcome?.kind !== "assembled") {
      if (facts.kind === "readable") await facts.recovery.local.close(true);
      await opening.eventLog.close();
    }
  }
  if (outcome.kind !== "assembled") return outcome;
  const member = outcome.start({ name: options.name, clientUrls: [...options.clientUrls] });
  return { kind: "started", member };
}

async function act(
  opening: Opening,
  facts: Gathered | LostWalFacts | ForeignWalFacts,
  decision: StartDecision,
): Promise<Assembled | Repeat> {
  const { disk, paths, logger, eventLog } = opening;
  if (decision.kind === "exit") throw decision.error;
  if (decision.kind === "replace-wal") {
    await abandonLog(opening, decision.known, decision.cause);
    return { kind: "wal-replaced", eventLog };
  }
  if (decision.kind === "replace-both") {
    assert(facts.kind === "wal-foreign", "only a foreign WAL is replaced with its store");
    await writeRejoin(disk, paths.root, decision.note, decision.permit, facts.lineage);
    logger.warn(
      "the WAL and the store belong to different members, as after a start with one volume " +
        "unmounted; the leader has the writes of both, so this member is moving them aside and " +
        "rejoining",
      { "wal-dir": paths.wal },
    );
    return { kind: "rejoin-recorded" };
  }
  assert(facts.kind === "readable", "a member must not go on with a lost WAL");
  if (facts.isForced) warnOfSilentPeers(logger, facts, facts.reports);
  switch (decision.kind) {
    case "wait":
      await waitForPeers(facts, decision.reason);
      return resume(facts, undefined);
    case "resume":
      return resume(facts, decision.force);
    case "rejoin":
      return create(facts, decision.force, { kind: "join", ...decision.rejoin });
    case "empty": {
      const mode = await opening.startMode(decision.how, facts.related);
      if (mode.kind === "bootstrap") await refuseIfHadData(facts);
      return mode.kind === "version-adopted" ? mode : create(facts, decision.force, mode);
    }
  }
}

/** Refuses to create an empty cluster in a directory that has held a cluster's data. */
async function refuseIfHadData({ own, recovery: { disk, paths } }: Gathered): Promise<void> {
  const hasStoreFile = (await findEtcdStore(disk, paths.root)) === "link";
  if (own === undefined && !hasStoreFile) return;
  const source = hasStoreFile ? `${paths.etcdStore} with --skip-hash-check` : "a backup";
  throw new DataDirectoryError(
    `${paths.root} has held a member's data, but its store and its WAL are missing, and no other ` +
      `member responds; put them back, start the other members, or restore ${source}. To create ` +
      `an empty cluster instead, remove ${paths.member}`,
  );
}

/**
 * Delays the start while the peers' reports give a reason to wait. The reason must stay absent for
 * several election timeouts, because a peer that misses one query may still be running.
 */
async function waitForPeers(facts: Gathered, reason: string): Promise<void> {
  const { logger, timers, settings } = facts.recovery;
  const mustWait = (reports: readonly PeerReport[]): boolean =>
    decideStart({ ...facts, reports }).kind === "wait";
  logger.warn(reason);
  while (mustWait(await queryPeersUntil(facts.recovery, facts.knownMembers, mustWait)))
    await sleep(timers, settings.electionTimeoutMs);
}
