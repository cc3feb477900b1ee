/** Changes other users and roles, switches authentication, and compacts, all as root. */
import type { Prng } from "#base";
import { type Client, ClientError } from "#client";
import type { ClusterAuth } from "../../cluster/node.ts";
import {
  authRequest,
  grant,
  READ,
  READWRITE,
  type Request,
} from "../../../support/harness/auth.ts";

export const ROOT_USER = { name: "root", password: "root" };
export const APP_USER = { name: "app", password: "app" };
/** The keys that `APP_USER` may use. */
export const APP_PREFIX = "app/";

/** Tokens that expire often. Signed ones are like etcd's: any change to users outdates them. */
export function planAuth(prng: Prng): ClusterAuth {
  const ttlMs = prng.pick([3_000, 10_000, 300_000]);
  const signer: ClusterAuth["signer"] = {
    ttlMs,
    canSign: true,
    sign: (claims) => Promise.resolve(btoa(JSON.stringify({ ...claims, passwordId: undefined }))),
    verify: (token) => Promise.resolve(JSON.parse(atob(token))),
  };
  return { simpleTokenTtlMs: ttlMs, signer: prng.chance(0.5) ? signer : undefined };
}

export class Administrator {
  readonly #client: Client;
  readonly #prng: Prng;
  #changes = 0;

  constructor(client: Client, prng: Prng) {
    this.#client = client;
    this.#prng = prng;
  }

  /** The cluster must be healthy. */
  async addUsers(): Promise<void> {
    for (const { name, password } of [ROOT_USER, APP_USER]) {
      await this.#send(authRequest({ type: "userAdd", name, password }));
      await this.#send(authRequest({ type: "roleAdd", name }));
      await this.#send(authRequest({ type: "userGrantRole", user: name, role: name }));
    }
    await this.#send(authRequest({ type: "roleAdd", name: "other" }));
    await this.#send(grant(APP_USER.name, READWRITE, APP_PREFIX, "app0"));
    if (this.#prng.chance(0.5)) await this.#send(authRequest({ type: "enable" }));
  }

  /** One action, which may fail like any call. */
  async act(): Promise<void> {
    const prng = this.#prng;
    const action = prng.pick([
      () => this.#send(authRequest({ type: "enable" })),
      () => this.#send(authRequest({ type: prng.pick(["enable", "disable"]) })),
      () => this.#changeOthers(1 + prng.below(20)),
      async () => {
        const { header } = await this.#client.kv.get("any");
        await this.#client.kv.compact(header.revision);
      },
    ]);
    await action().catch((error: unknown) => {
      if (!(error instanceof ClientError)) throw error;
    });
  }

  async #changeOthers(count: number): Promise<void> {
    for (let left = count; left > 0; left -= 1) {
      const name = `other${(this.#changes += 1)}`;
      await this.#send(authRequest({ type: "userAdd", name, password: name }));
      await this.#send(grant("other", READ, name));
      await this.#send(authRequest({ type: "userDelete", name }));
    }
  }

  async #send({ path, bytes }: Request): Promise<void> {
    const method = { path, repeat: "write", encode: () => bytes, decode: () => 0 } as const;
    await this.#client.unary(method, undefined);
  }
}
