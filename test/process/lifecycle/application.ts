/** The cluster's clients: single connections for the checks, and an application that writes. */
import { subscribe } from "node:diagnostics_channel";
import { readFileSync } from "node:fs";
import { checkServerIdentity } from "node:tls";
import type { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { credentials } from "@grpc/grpc-js";
import { type Client, connect } from "#client";
import { type Method, METHODS, TestClient } from "../../support/harness/client.ts";
import { field, type Part, schema } from "../../support/harness/proto.ts";
import type { Problem } from "../../support/model/history.ts";
import { ProcessEndpoint } from "../robustness/process-endpoint.ts";
import { History } from "./history.ts";
import { Locks } from "./locks.ts";
import { MarkerMap } from "./marker-map.ts";

const WRITE_INTERVAL_MS = 400;
const CALL_MS_MAX = 20_000;
/** Nothing listens here. The live map waits on it while the application is paused. */
const NOWHERE = ["unix://paused.sock"];

const LOGIN = {
  path: "/etcdserverpb.Auth/Authenticate",
  request: schema<{ name: string; password: string }>([
    field("name", 1, "string"),
    field("password", 2, "string"),
  ]),
  response: schema<{ token: string }>([field("token", 2, "string")]),
};

export interface Identity {
  /** The user, its password, and the directory of its certificate. A stranger has none. */
  readonly name?: string;
  /** Undefined without TLS. */
  readonly ca: Buffer | undefined;
}

export class Connection {
  readonly host: string;
  readonly #client: TestClient;
  readonly #name: string | undefined;
  #login: Promise<void> | undefined;

  constructor(host: number, { name, ca }: Identity) {
    const read = (file: string) => (name === undefined ? null : readFileSync(`${name}/${file}`));
    const address = `10.0.0.${host}`;
    const verify = {
      checkServerIdentity: (_, certificate) => checkServerIdentity(address, certificate),
    };
    const tls = ca && credentials.createSsl(ca, read("key.pem"), read("cert.pem"), verify);
    // grpc-js would send the address as the TLS server name, which Node.js refuses.
    const options = ca && { "grpc.ssl_target_name_override": "localhost" };
    this.#client = new TestClient(`${address}:2379`, tls, options);
    this.#name = name;
    this.host = `h${host}`;
  }

  get isClosed(): boolean {
    return this.#client.isClosed;
  }

  /** Throws with the server's error. */
  async call<Q extends object, R extends object>(method: Method<Q, R>, request: Part<Q>) {
    await (this.#login ??= this.#logIn());
    const answer = await this.#client.call(method, request, { deadlineMs: CALL_MS_MAX });
    if (answer.ok) return answer.value;
    throw new Error(answer.refusal.message);
  }

  /** Returns the write's revision. */
  async put(key: string, value: string | Buffer = ""): Promise<bigint> {
    const request = { key: Buffer.from(key), value: Buffer.from(value) };
    return (await this.call(METHODS.put, request)).header!.revision;
  }

  /** A login fails while authentication is off. Other failures show in the next call. */
  async #logIn(): Promise<void> {
    const name = this.#name;
    if (name === undefined || this.isClosed) return;
    const options = { deadlineMs: CALL_MS_MAX };
    const answer = await this.#client.call(LOGIN, { name, password: name }, options);
    if (answer.ok) this.#client.metadata = { token: answer.value.token };
  }

  /** Returns whether the lease exists. */
  async renew(id: bigint): Promise<boolean> {
    await (this.#login ??= this.#logIn());
    const renewal = this.#client.keepAlive(this.#client.metadata);
    try {
      renewal.send({ id });
      await renewal.until((responses) => responses.length > 0, CALL_MS_MAX);
      return renewal.received[0]!.ttl > 0n;
    } finally {
      renewal.cancel();
    }
  }

  async watch() {
    await (this.#login ??= this.#logIn());
    return this.#client.watch();
  }

  async endpoint(): Promise<ProcessEndpoint> {
    await (this.#login ??= this.#logIn());
    return new ProcessEndpoint({ name: this.host, client: this.#client });
  }

  [Symbol.dispose](): void {
    this.#client.close();
  }
}

/** grpc-js can leave the socket of a closed client open, and `pki rotate` would wait for it. */
const sockets = new Set<Socket>();
subscribe("net.client.socket", (message) => {
  const { socket } = message as { socket: Socket };
  sockets.add(socket.on("close", () => sockets.delete(socket)));
});

const valueOf = (key: string): string => `the value of ${key}. `.repeat(10);

/**
 * Writes each key under /load/ once, and remembers which writes were acknowledged. Beside that, it
 * records a `History` and takes `Locks`. Like a program that uses etcd's Go client, it reads its CA
 * file when it starts, and its certificate and key for each connection.
 */
export class Application {
  identity: Identity = { name: "app", ca: undefined };
  readonly #lasting = this.#newClient();
  /** Those of Holdfast's own clients that follow the hosts. */
  #clients = [this.#lasting];
  readonly markers = new MarkerMap(this.#lasting);
  readonly locks = new Locks();
  /** Whether each write so far must be in the store. The others may be. */
  readonly #isDue: boolean[] = [];
  #isPaused = true;
  #writing: Promise<void> | undefined;
  /** Each restore ends one, and the next `resume` begins another. */
  readonly #histories: History[] = [];
  /** Set by `mayHaveLost`, until the checks of that step have passed. */
  hasJustLostWrites = false;
  #history: History | undefined;
  readonly #connections = new Map<number, Connection>();

  /** The number of writes so far, acknowledged or not. */
  get writes(): number {
    return this.#isDue.length;
  }

  get watchedRevision(): number {
    return this.#history?.watchedRevision ?? 0;
  }

  resume(hosts: () => readonly number[]): void {
    this.#isPaused = false;
    this.locks.start(() => {
      this.#clients.push(this.#newClient());
      return this.#clients.at(-1)!;
    });
    this.#writing ??= this.#write(hosts);
    if (this.#history !== undefined) return;
    const connections = () => (this.#isPaused ? [] : hosts().map((host) => this.#connect(host)));
    this.#history = new History(this.#histories.length, connections);
    this.#histories.push(this.#history);
  }

  async pause(): Promise<void> {
    this.#isPaused = true;
    await Promise.all([this.#writing, this.locks.stop()]);
    this.#writing = undefined;
    this.#clients = [this.#lasting];
    this.#lasting.setEndpoints(NOWHERE);
    for (const connection of this.#connections.values()) connection[Symbol.dispose]();
    for (const socket of sockets) if (socket.remotePort === 2379) socket.destroy();
  }

  /** Allows the loss of the writes from this number on, as after a restore. */
  mayHaveLost(from: number): void {
    this.hasJustLostWrites = true;
    this.#isDue.fill(false, from);
    this.#history?.end();
    this.#history = undefined;
  }

  /** The guarantees that the locks, reads, transactions and watches so far have broken. */
  problems(): Problem[] {
    return [...this.locks.problems, ...this.#histories.flatMap((history) => history.problems())];
  }

  /** Says how the member's keys differ from what was written, if they do. */
  async difference(connection: Connection): Promise<string | undefined> {
    const due = this.#isDue.flatMap((isDue, number) => (isDue ? [`/load/${number}`] : []));
    const range = { key: Buffer.from("/load/"), rangeEnd: Buffer.from("/load0") };
    const { kvs } = await connection.call(METHODS.range, range);
    const found = new Map(kvs.map(({ key, value }) => [String(key), String(value)]));
    const lost = due.filter((key) => !found.has(key));
    if (lost.length > 0) return `${lost.length} acknowledged writes are lost, from ${lost[0]} on`;
    const foreign = [...found].find(([key, value]) => value !== valueOf(key));
    return foreign && `${foreign[0]} has a value that the application never wrote`;
  }

  #newClient(): Client {
    const credentials = async () => {
      const { ca } = this.identity;
      return ca ? { ca, cert: readFileSync("app/cert.pem"), key: readFileSync("app/key.pem") } : {};
    };
    const user = { name: "app", password: "app" };
    // The client outlives the move to TLS, so like etcdctl it must accept both schemes.
    return connect({ endpoints: NOWHERE, user, tls: { credentials }, likeEtcdctl: true });
  }

  #connect(host: number): Connection {
    if (this.#connections.get(host)?.isClosed ?? true) {
      this.#connections.set(host, new Connection(host, this.identity));
    }
    return this.#connections.get(host)!;
  }

  async #write(hosts: () => readonly number[]): Promise<void> {
    for (let turn = 0; !this.#isPaused; turn += 1) {
      using connection = new Connection(hosts()[turn % hosts().length]!, this.identity);
      for (let isWorking = true; isWorking && !this.#isPaused; await sleep(WRITE_INTERVAL_MS)) {
        const urls = hosts().map(
          (host) => `http${this.identity.ca ? "s" : ""}://10.0.0.${host}:2379`,
        );
        for (const client of this.#clients) client.setEndpoints(urls);
        const number = this.#isDue.push(false) - 1;
        const key = `/load/${number}`;
        isWorking = await connection.put(key, valueOf(key)).then(Boolean, () => false);
        this.#isDue[number] = isWorking;
      }
    }
  }
}
