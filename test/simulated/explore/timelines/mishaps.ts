/** Everything that counts against the bound on mishaps. Crashes and partitions are unbounded. */
import { quorumSize } from "#quorum";
import { readRecord } from "../../../../src/cluster/fleet/record.ts";
import { disaster, forceNewCluster, recoverStopped, restores, undoRecovery } from "./commands.ts";
import { append, covers, type Log, newCluster, writeTo } from "./log.ts";
import { peersOf } from "./members.ts";
import { commit, isRunning, lists, type Sight, sightOf } from "./raft.ts";
import { idOf, peerReport, TOKEN } from "./reports.ts";
import { startBesideWal, startOf, startWithoutWal } from "./start.ts";
import {
  changed,
  emptied,
  hasData,
  type Holder,
  type Host,
  type Move,
  names,
  nextBit,
  started,
  subsetsOf,
  type World,
} from "./world.ts";

interface Situation {
  readonly first: World;
  readonly world: World;
  readonly sights: readonly Sight[];
}

export function seenIn({ hosts }: Sight, move: Move): Move {
  return { ...move, text: `${move.text} [in reach: ${names(hosts)}]` };
}

function onAnyHost(
  { sights }: Situation,
  hasAgent: boolean | "either",
  run: (sight: Sight, host: Holder) => Move[],
): Move[] {
  return sights.flatMap((sight) =>
    sight.hosts
      .filter(hasData)
      .filter((host) => hasAgent === "either" || host.hasAgent === hasAgent)
      .flatMap((host) => run(sight, host))
      .map((move) => seenIn(sight, move)),
  );
}

function emptyHosts({ hosts }: World): Host[] {
  return hosts.filter((host) => !hasData(host));
}

/** A majority without agents loses its disks, and starts with the flags of its first start. */
function emptyStarts({ first, world }: Situation): Move[] {
  const members = first.hosts.filter(hasData);
  const { cluster, seats, family } = members[0]!.data.log;
  const log = append(newCluster(cluster.id, `b${world.used.mishaps}`, seats), { family });
  return subsetsOf(members)
    .filter(({ length }) => length === quorumSize(seats.length))
    .flatMap((wiped) => {
      const rest = world.hosts
        .filter(isRunning)
        .filter(({ name }) => wiped.every((one) => one.name !== name));
      return [[], ...subsetsOf(rest)].flatMap((peers) => {
        const reports = peers.map((peer) => peerReport(sightOf(peers), peer));
        const bootstraps = (host: Holder): boolean => {
          const bootstrap = { clusterId: idOf(cluster.id), id: idOf(host.data.id), tokenId: TOKEN };
          const start = startOf(emptied(host), { related: reports, bootstrap });
          return start.kind === "empty" && start.how.kind === "configured";
        };
        if (!wiped.every(bootstraps)) return [];
        const isListed = peers.some((peer) => wiped.some((one) => lists(peer, one)));
        return {
          text: `${names(wiped)} lose their disks and bootstrap, reaching ${names(peers) || "nobody"}`,
          hosts: wiped.map((host) => started(host, log, host.data.id)),
          breach: isListed ? "a cluster is created beside data" : undefined,
        };
      });
    });
}

/** A host boots without its data volume and gets a new member ID. Then that volume is back. */
function returningVolumes({ world, sights }: Situation): Move[] {
  const id = `2${world.used.mishaps}`;
  return sights
    .flatMap(({ quorums }) => quorums)
    .flatMap((quorum) =>
      world.hosts
        .filter(isRunning)
        .filter((host) => !quorum.some(({ name }) => name === host.name) && lists(quorum[0], host))
        .flatMap((host): Move[] => {
          const { log } = quorum[0].data;
          const seats = log.seats.map((seat) => (seat.host === host.name ? { ...seat, id } : seat));
          const hosts = commit(quorum, { seats, removed: [...log.removed, host.data.id] });
          const leader = hosts[0]!;
          const text = `${host.name} runs once without its volume`;
          const start = startBesideWal(
            host,
            id,
            leader.data.log,
            peerReport(sightOf(hosts), leader),
          );
          const isSafe = covers(log, host.data.log);
          const breach =
            (start.kind === "replace-both") === isSafe
              ? undefined
              : isSafe
                ? "a host that is listed exits"
                : "a write is lost (foreign WAL)";
          return [
            { text, hosts },
            {
              text: `${text}, and keeps the new WAL`,
              hosts: isSafe ? [...hosts, emptied(host)] : hosts,
              breach,
            },
          ];
        }),
    );
}

/** A member that exits for its missing WAL has only crashed, which is no move. */
function missingWal(sight: Sight, host: Holder): Move[] {
  if (!isRunning(host)) return [];
  const rest = sightOf(sight.hosts.filter((one) => one !== host));
  const peers = peersOf(rest, host);
  const start = startWithoutWal(
    host,
    peers.map((peer) => peerReport(rest, peer)),
  );
  const text = `${host.name} boots without its WAL`;
  if (start.kind === "exit") {
    const isListed = rest.quorums.some(([leader]) => peers.includes(leader) && lists(leader, host));
    return isListed ? [{ text, hosts: [], breach: "a host that is listed exits" }] : [];
  }
  const isAlone = peers.length < quorumSize(host.data.log.seats.length);
  const breach = isAlone ? "a WAL is given up without a quorum to replace it" : undefined;
  return [{ text, hosts: [changed(host, { isQuarantined: true })], breach }];
}

/** All hosts are restored with one member list: some from an old file, the rest from a new one. */
function mixedRestores({ first, world }: Situation): Move[] {
  const members = first.hosts.filter(hasData);
  const old = members[0]!.data.log;
  const id = `e${world.used.mishaps}`;
  const restored = (file: Log): Log =>
    append(file, {
      ...{ index: 1, term: 1, seats: old.seats, removed: [], replaced: [], restoredAs: id },
      cluster: { id, incarnation: id },
      // Each file makes a decision of its own.
      writes: file.writes | (nextBit(world, "mishaps") << (file === old ? 0 : 8)),
      entry: { kind: "new-incarnation", waived: [] },
      record: readRecord(undefined, id),
    });
  const files = new Set(world.hosts.filter(hasData).map(({ data }) => data.log));
  return [...files]
    .filter((file) => file.writes !== old.writes)
    .flatMap((file) =>
      subsetsOf(members).map((some) => ({
        text: `${names(some)} restore revision ${old.revision}, any others ${file.revision}`,
        hosts: members.map((host) =>
          started(host, restored(some.includes(host) ? old : file), host.data.id),
        ),
      })),
    );
}

/** The last restore is repeated on one host. It waits, and the operator empties it, as advised. */
function repeatedRestore(sight: Sight, host: Holder): Move[] {
  const { restoredAs, cluster } = host.data.log;
  const reports = peersOf(sight, host)
    .filter((peer) => lists(peer, host))
    .map((peer) => peerReport(sight, peer));
  if (restoredAs !== cluster.id || reports.length === 0) return [];
  const start = startOf(host, { known: undefined, restoredAs: idOf(cluster.id), reports });
  const again = startOf(emptied(host), { related: reports });
  const isSound = start.kind === "wait" && again.kind === "empty" && again.how.kind === "join";
  const breach = isSound ? undefined : "a repeated restore is undone, or cannot rejoin";
  return [{ text: `${host.name} is restored again`, hosts: [emptied(host)], breach }];
}

export type Mishap = keyof typeof MISHAPS;
export const MISHAPS = {
  wipe: ({ world }) =>
    world.hosts
      .filter(({ data, bootstrapVote }) => data ?? bootstrapVote)
      .map((host) => ({ text: `${host.name} loses its disk`, hosts: [emptied(host)] })),
  rollback: ({ first }) =>
    subsetsOf(first.hosts.filter(hasData)).map((hosts) => ({
      text: `${names(hosts)} are rolled back`,
      hosts: hosts.map((host) => changed(host, {})),
    })),
  copy: ({ world }) => {
    const spares = emptyHosts(world);
    return subsetsOf(world.hosts.filter(isRunning))
      .filter(({ length }) => length <= spares.length)
      .map((sources) => {
        const hosts = sources.map(({ data }, at) => changed({ ...spares[at]!, data }, {}));
        return { text: `${names(sources)} are copied to ${names(hosts)}`, hosts };
      });
  },
  "wrong-join": ({ world }) =>
    emptyHosts(world).map((host) => {
      const id = `f${world.used.mishaps}`;
      const empty = newCluster(id, id, [{ id, host: host.name, isLearner: false }]);
      const log = append(empty, writeTo(empty, nextBit(world, "mishaps")));
      return {
        text: `--join leads to another cluster on ${host.name}`,
        hosts: [started(host, log, id)],
      };
    }),
  restore: ({ world }) => world.hosts.flatMap((host) => restores(world, host)),
  "restore-beside-old-hosts": ({ world }) => restores(world, world.hosts[0]!, emptyHosts(world)),
  "offline-recovery": ({ world }) =>
    world.hosts.filter(isRunning).flatMap((host) => recoverStopped(world, host)),
  undo: ({ world }) => world.hosts.filter(hasData).flatMap(undoRecovery),
  disaster: (now) => onAnyHost(now, "either", (sight, host) => disaster(now.world, sight, host)),
  "missing-data-volume": ({ world }) =>
    world.hosts.filter(isRunning).map((host) => ({
      text: `${host.name} boots with only its WAL`,
      // Without an agent, the member starts from that WAL, and finds its boot epoch lost.
      hosts: [changed(host, host.hasAgent ? { state: "wal-only" } : { isQuarantined: true })],
    })),
  "missing-wal-volume": (now) => onAnyHost(now, "either", missingWal),
  "mixed-restore": mixedRestores,
  "repeated-restore": (now) => onAnyHost(now, "either", repeatedRestore),
  "returning-volume": returningVolumes,
  "empty-start": emptyStarts,
  "force-new-cluster": (now) => onAnyHost(now, false, forceNewCluster),
} satisfies Record<string, (now: Situation) => Move[]>;
