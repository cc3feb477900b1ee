/** The cluster's clients: single connections for the checks, and an application that writes. */
import { subscribe } from "node:diagnostics_channel";
import { readFileSync } from "node:fs";
import type { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { credentials } from "@grpc/grpc-js";
import { type Method, METHODS, TestClient } from "../harness/client.ts";
import { field, type Part, schema } from "../harness/proto.ts";

const WRITE_INTERVAL_MS = 400;
const CALL_MS_MAX = 20_000;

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
  readonly #client: TestClient;
  readonly #name: string | undefined;
  #metadata: Promise<Record<string, string>> | undefined;

  constructor(host: number, { name, ca }: Identity) {
    const read = (file: string) => (name === undefined ? null : readFileSync(`${name}/${file}`));
    const tls = ca && credentials.createSsl(ca, read("key.pem"), read("cert.pem"));
    this.#client = new TestClient(`10.0.0.${host}:2379`, tls);
    this.#name = name;
  }

  /** Throws with the server's error. */
  async call<Q extends object, R extends object>(method: Method<Q, R>, request: Part<Q>) {
    const metadata = await (this.#metadata ??= this.#logIn());
    const answer = await this.#client.call(method, request, { metadata, deadlineMs: CALL_MS_MAX });
    if (answer.ok) return answer.value;
    throw new Error(answer.refusal.message);
  }

  /** Returns the write's revision. */
  async put(key: string, value: string | Buffer = ""): Promise<bigint> {
    const request = { key: Buffer.from(key), value: Buffer.from(value) };
    return (await this.call(METHODS.put, request)).header!.revision;
  }

  /** A login fails while authentication is off. Other failures show in the next call. */
  async #logIn(): Promise<Record<string, string>> {
    const name = this.#name;
    if (name === undefined) return {};
    const options = { deadlineMs: CALL_MS_MAX };
    const answer = await this.#client.call(LOGIN, { name, password: name }, options);
    return answer.ok ? { token: answer.value.token } : {};
  }

  watch() {
    return (this.#metadata ??= this.#logIn()).then((metadata) => this.#client.watch(metadata));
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
 * Writes each key under /load/ once, and remembers which writes were acknowledged. Like a program
 * that uses etcd's Go client, it reads its CA file when it starts, and its certificate and key for
 * each connection.
 */
export class Application {
  identity: Identity = { name: "app", ca: undefined };
  /** Whether each write so far must be in the store. The others may be. */
  readonly #isDue: boolean[] = [];
  #isPaused = true;
  #writing: Promise<void> | undefined;

  /** The number of writes so far, acknowledged or not. */
  get writes(): number {
    return this.#isDue.length;
  }

  resume(hosts: () => readonly number[]): void {
    this.#isPaused = false;
    this.#writing ??= this.#write(hosts);
  }

  async pause(): Promise<void> {
    this.#isPaused = true;
    await this.#writing;
    this.#writing = undefined;
    for (const socket of sockets) if (socket.remotePort === 2379) socket.destroy();
  }

  /** Allows the loss of the writes from this number on, as after a restore. */
  mayHaveLost(from: number): void {
    this.#isDue.fill(false, from);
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

  async #write(hosts: () => readonly number[]): Promise<void> {
    for (let turn = 0; !this.#isPaused; turn += 1) {
      using connection = new Connection(hosts()[turn % hosts().length]!, this.identity);
      for (let isWorking = true; isWorking && !this.#isPaused; await sleep(WRITE_INTERVAL_MS)) {
        const number = this.#isDue.push(false) - 1;
        const key = `/load/${number}`;
        isWorking = await connection.put(key, valueOf(key)).then(Boolean, () => false);
        this.#isDue[number] = isWorking;
      }
    }
  }
}
