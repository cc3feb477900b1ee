/** The cluster whose data the fixtures hold: how its members start, and what is compared. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { join } from "node:path";
import { connect } from "#client";
import { freePort } from "../../support/harness/ports.ts";
import {
  cleanEnv,
  holdfastCommand,
  http,
  poll,
  probe,
  Server,
} from "../../support/harness/process.ts";

export const NAMES = ["m1", "m2", "m3"] as const;

/** Peer URLs are stored in the data, so they are unix sockets relative to the working directory. */
const peerUrl = (name: string): string => `unix://${name}:2380`;

/** The flags that `holdfast` and `holdfast utl snapshot restore` have in common. */
export function identityFlags(name: string, names: readonly string[]): string[] {
  return [
    `--name=${name}`,
    `--data-dir=${name}`,
    `--initial-advertise-peer-urls=${peerUrl(name)}`,
    `--initial-cluster=${names.map((each) => `${each}=${peerUrl(each)}`).join(",")}`,
  ];
}

export interface Launch {
  /** Holds the data directories, each named after its member. */
  readonly directory: string;
  readonly names: readonly string[];
  /** The checkout whose sources run; by default this one. */
  readonly checkout?: string;
  readonly flags?: readonly string[];
}

/** Starts the members and resolves when all serve. Waits on /readyz, which ignores NOSPACE. */
export async function startMembers(launch: Launch): Promise<Server[]> {
  const { program, args } = holdfastCommand(launch.checkout);
  const servers: Server[] = [];
  for (const name of launch.names) {
    const port = await freePort();
    const flags = [
      ...identityFlags(name, launch.names),
      `--listen-peer-urls=${peerUrl(name)}`,
      `--listen-client-urls=http://127.0.0.1:${port}`,
      `--advertise-client-urls=http://127.0.0.1:${port}`,
      ...(launch.flags ?? []),
    ];
    const child = spawn(program, [...args, ...flags], { cwd: launch.directory, env: cleanEnv() });
    const data = { path: join(launch.directory, name), isOurs: false };
    servers.push(new Server("holdfast", child, data, { client: port, peer: 0 }));
  }
  for (const server of servers) {
    const isReady = async (): Promise<boolean> => {
      assert.ok(!server.hasExited, server.tail());
      // The connection is refused until the member listens.
      const response = await probe(`${server.url}/readyz`);
      return response?.status === 200;
    };
    await poll("member ready", isReady, 90_000);
  }
  return servers;
}

/** All that a member stores, as JSON. `state` survives a restore; `identity` does not. */
export interface Contents {
  readonly state: {
    readonly revision: number;
    readonly compactRevision: number;
    readonly hash: number;
    /** The whole keyspace at each revision that is not compacted. */
    readonly history: Record<string, string[]>;
    readonly leases: string[];
    readonly alarms: string[];
  };
  readonly identity: { readonly members: string[]; readonly incarnation: string };
}

export async function readContents(server: Server): Promise<Contents> {
  using client = connect({ endpoints: [server.url], timeoutMs: 60_000 });
  const { revision } = (await client.kv.get("\0")).header;
  const { hash, compactRevision } = await client.at(server.url).hashKv(revision);
  const history: Record<string, string[]> = {};
  for (let at = compactRevision; at <= revision; at += 1) {
    const { kvs } = await client.kv.get("\0", { fromKey: true, revision: at });
    history[at] = kvs.map((kv) => {
      const value = `${kv.value.length} bytes ${kv.value.toString("hex", 0, 8)}`;
      const revisions = `${kv.createRevision}/${kv.modRevision}/${kv.version}`;
      return `${encodeURIComponent(kv.key.toString("latin1"))} ${value} ${revisions} ${kv.lease}`;
    });
  }
  const leases: string[] = [];
  for (const id of (await client.lease.leases()).leases) {
    const { grantedTtlSeconds, keys } = await client.lease.timeToLive(id, { keys: true });
    leases.push(`${id} ${grantedTtlSeconds} ${keys.join(",")}`);
  }
  const { alarms } = await client.maintenance.alarms();
  const { members } = await client.cluster.memberList();
  const version = await http(`${server.url}/version`);
  return {
    state: {
      revision,
      compactRevision,
      hash,
      history,
      leases: leases.toSorted(),
      alarms: alarms.map(({ memberId, alarm }) => `${memberId} ${alarm}`),
    },
    identity: {
      members: members.map(({ id, name, peerUrls }) => `${id} ${name} ${peerUrls.join()}`),
      incarnation: /"incarnation":"(\w+)"/.exec(version.body)?.[1] ?? assert.fail(version.body),
    },
  };
}
