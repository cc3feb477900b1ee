/**
 * What all harnesses that launch a cluster of real processes have in common. They differ in where
 * the members run: on loopback (`ProcessCluster`), under agents (`Fleet`), on machines that shell
 * commands operate (`Site`), with disks and links that can fail (`Lab`), or under measurement
 * (`ClusterHome`).
 */
import { setTimeout as sleep } from "node:timers/promises";

const LEADER_MS_MAX = 60_000;
const RETRY_MS = 20;

export interface TestMember {
  readonly name: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
  readonly isRunning: boolean;
  /** Starts the process, and does not wait until it serves. The result must be awaited. */
  launch(): unknown;
  /** Resolves when the member serves clients. */
  ready(): Promise<void>;
  /** Sends SIGTERM and waits for the exit. */
  stop(): Promise<unknown>;
  /** Sends SIGKILL and waits for the exit. */
  kill(): Promise<unknown>;
}

export interface TestCluster<Member extends TestMember = TestMember> {
  /** The current members, whether they are running or not. */
  readonly members: readonly Member[];
  /** Waits until a member leads. */
  leader(): Promise<Member>;
}

/** The flags that give a server of either kind its name, directory and URLs. */
export function memberFlags(
  { name, clientUrl, peerUrl }: Pick<TestMember, "clientUrl" | "name" | "peerUrl">,
  dataDirectory: string,
  listenPeerUrl = peerUrl,
): string[] {
  return [
    `--name=${name}`,
    `--data-dir=${dataDirectory}`,
    `--listen-client-urls=${clientUrl}`,
    `--advertise-client-urls=${clientUrl}`,
    `--listen-peer-urls=${listenPeerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
  ];
}

/** The value of --initial-cluster. */
export function initialCluster(members: readonly Pick<TestMember, "name" | "peerUrl">[]): string {
  return members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join();
}

/** Starts the members together, since none serves without a quorum, and waits until all serve. */
export async function startAll(members: readonly TestMember[]): Promise<void> {
  for (const member of members) await member.launch();
  await Promise.all(members.map((member) => member.ready()));
}

/** What a member says of itself. A harness that cannot see the term leaves it out. */
export interface Leadership {
  readonly isLeader: boolean;
  readonly term?: bigint;
}

/** Waits for a running member that says that it leads, in the highest term that any reports. */
export async function awaitLeader<Member extends TestMember>(
  cluster: Pick<TestCluster<Member>, "members">,
  ask: (member: Member) => Promise<Leadership | undefined>,
  deadlineMs = LEADER_MS_MAX,
): Promise<Member> {
  const endMs = performance.now() + deadlineMs;
  for (; performance.now() < endMs; await sleep(RETRY_MS)) {
    const running = cluster.members.filter(({ isRunning }) => isRunning);
    const answers = await Promise.all(running.map(ask));
    const isLatest = ({ term = 0n }: Leadership): boolean =>
      answers.every((other) => (other?.term ?? 0n) <= term);
    const leader = running[answers.findIndex((one) => one?.isLeader === true && isLatest(one))];
    if (leader !== undefined) return leader;
  }
  throw new Error(`a leader: not within ${deadlineMs} ms`);
}
