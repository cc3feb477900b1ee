/**
 * The least that an application adds to gRPC or HTTP. It logs in again when its token is refused,
 * and reopens a stream that breaks. It repeats no other call.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { errorText } from "#base";
import type { Lab } from "../lab.ts";
import { type Access, type Client, DEADLINE_MS } from "./client.ts";

const REOPEN_MS = 250;
const REFUSED_TOKEN = /invalid auth token|revision of auth store is old/;

/** Named by their paths in the gateway. */
export type Method =
  | "kv/put"
  | "kv/range"
  | "lease/grant"
  | "lock/lock"
  | "auth/authenticate"
  | "watch"
  | "lease/keepalive";

/** In the gateway's JSON form, as are requests. */
export interface Reply {
  readonly header?: { readonly revision: string };
  readonly token?: string;
  readonly ID?: string;
  readonly TTL?: string;
  readonly created?: boolean;
  readonly canceled?: boolean;
  readonly cancel_reason?: string;
  readonly events?: readonly { readonly kv: { mod_revision: string; value: string } }[];
}

export interface Call {
  readonly method: Method;
  readonly body: Record<string, string | Record<string, string>>;
  readonly deadlineMs?: number;
  /** A stream sends the body again at this interval. */
  readonly repeatMs?: number;
}

/** Settles when the call ends. */
export type Transport = (
  call: Call,
  token: string,
  onReply: (reply: Reply) => void,
) => Promise<void>;

export class BareClient implements Client {
  readonly #lab: Lab;
  readonly #login: Access["login"];
  readonly #transport: Transport;
  #token = "";

  constructor(lab: Lab, { login }: Access, transport: Transport) {
    this.#lab = lab;
    this.#login = login;
    this.#transport = transport;
  }

  readonly put: Client["put"] = (key, value) =>
    this.#call("kv/put", { key: btoa(key), value: btoa(value) });

  readonly get: Client["get"] = (key) => this.#call("kv/range", { key: btoa(key) });

  readonly watch: Client["watch"] = (key, onEvent) => {
    const request = { key: btoa(key), start_revision: "0" };
    return this.#keepOpen({ method: "watch", body: { create_request: request } }, (reply) => {
      if (reply.canceled) return reply.cancel_reason ?? "the revision has been compacted";
      for (const { kv } of reply.events ?? []) onEvent(Number(kv.mod_revision), atob(kv.value));
      const seen = reply.events?.at(-1)?.kv.mod_revision ?? reply.header?.revision;
      if (!reply.created) request.start_revision = String(Number(seen) + 1);
      return undefined;
    });
  };

  readonly lease: Required<Client>["lease"] = (key, ttlSeconds, onHeld) =>
    this.#withLease(ttlSeconds, (lease) =>
      this.#call("kv/put", { key: btoa(key), lease }).then(onHeld),
    );

  readonly lock: Required<Client>["lock"] = (key, ttlSeconds, onHeld) =>
    this.#withLease(ttlSeconds, (lease) =>
      this.#send({ method: "lock/lock", body: { name: btoa(key), lease } }, onHeld),
    );

  async #withLease(ttlSeconds: number, use: (id: string) => Promise<void>): Promise<void> {
    const { ID = "" } = await this.#call("lease/grant", { TTL: String(ttlSeconds) });
    const repeatMs = Math.round((ttlSeconds * 1_000) / 3);
    const renewals = this.#keepOpen(
      { method: "lease/keepalive", body: { ID }, repeatMs },
      ({ TTL }) => (Number(TTL) > 0 ? undefined : "the lease has expired"),
    );
    await Promise.all([renewals, use(ID)]);
  }

  /** Rejects when `read` returns a reason to give up. */
  async #keepOpen(call: Call, read: (reply: Reply) => string | undefined): Promise<void> {
    while (!this.#lab.isDisposed) {
      const reason = await new Promise<string | void>((resolve) => {
        const onReply = (reply: Reply): void => {
          const refusal = read(reply);
          if (refusal !== undefined) resolve(refusal);
        };
        void this.#send(call, onReply)
          .catch((error: unknown) => this.#lab.note(`${call.method} broke: ${errorText(error)}`))
          .then(resolve);
      });
      if (reason !== undefined) {
        if (!REFUSED_TOKEN.test(reason)) throw new Error(reason);
        this.#token = "";
      }
      await sleep(REOPEN_MS);
    }
  }

  async #call(method: Method, body: Call["body"]): Promise<Reply> {
    const replies: Reply[] = [];
    await this.#send({ method, body, deadlineMs: DEADLINE_MS }, (reply) => replies.push(reply));
    if (replies.length !== 1) throw new Error(`${method} had ${replies.length} responses`);
    return replies[0]!;
  }

  async #send(call: Call, onReply: (reply: Reply) => void): Promise<void> {
    if (this.#login === undefined || call.method === "auth/authenticate") {
      return await this.#transport(call, "", onReply);
    }
    try {
      if (this.#token !== "") return await this.#transport(call, this.#token, onReply);
    } catch (error) {
      if (!REFUSED_TOKEN.test(errorText(error))) throw error;
    }
    this.#token = (await this.#call("auth/authenticate", this.#login)).token!;
    await this.#transport(call, this.#token, onReply);
  }
}
