/** A member with authentication on, and calls to it that carry a token. */
import assert from "node:assert/strict";
import { LocalCall, wholeMessages } from "#grpc";
import type { PeerInfo } from "#io";
import {
  authRequest,
  grant,
  loginRequest,
  READ,
  READWRITE,
  type Reply,
  type Request,
  tokenIn,
  WRITE,
} from "../../support/harness/auth.ts";
import { Service, type ServiceOptions } from "./harness.ts";

export interface OpenCall {
  readonly call: LocalCall;
  readonly messages: Buffer[];
  /** "OK", or the status code and message; undefined while the call is open. */
  status: string | undefined;
}

/** ann may read and write own/, read pub/ and write drop/. */
export class GuardedStore {
  readonly service: Service;
  /** Where calls come from. */
  peer: PeerInfo = { address: "127.0.0.1:1", isTls: false };
  root = "";
  ann = "";

  private constructor(service: Service) {
    this.service = service;
  }

  static async open(options: ServiceOptions = {}): Promise<GuardedStore> {
    const store = new GuardedStore(await Service.open(options));
    for (const name of ["root", "ann"]) {
      await store.must(authRequest({ type: "userAdd", name, password: `${name}-secret` }));
      await store.must(authRequest({ type: "roleAdd", name }));
      await store.must(authRequest({ type: "userGrantRole", user: name, role: name }));
    }
    await store.must(grant("ann", READWRITE, "own/", "own0"));
    await store.must(grant("ann", READ, "pub/", "pub0"));
    await store.must(grant("ann", WRITE, "drop/", "drop0"));
    await store.must(authRequest({ type: "enable" }));
    store.root = tokenIn(await store.must(loginRequest("root", "root-secret")));
    store.ann = tokenIn(await store.must(loginRequest("ann", "ann-secret")));
    return store;
  }

  start({ path, bytes }: Request, token: string | undefined): OpenCall {
    const method = this.service.rpc.methods.get(path);
    assert.ok(method !== undefined, path);
    const caller = {
      peer: this.peer,
      metadata: token === undefined ? [] : [{ name: "token", value: token }],
      deadlineMs: Number.POSITIVE_INFINITY,
    };
    const receiver = wholeMessages(
      (message) => open.messages.push(message) > 0,
      (code, text) => void (open.status = code === 0 ? "OK" : `${code} ${text}`),
    );
    const call = new LocalCall({ path, method }, caller, receiver);
    const open: OpenCall = { call, messages: [], status: undefined };
    call.start();
    call.request(Buffer.from(bytes));
    return open;
  }

  async send(request: Request, token: string | undefined): Promise<Reply> {
    const open = this.start(request, token);
    await this.service.untilTrue(() => open.status !== undefined);
    return { status: open.status ?? "", bytes: open.messages[0] ?? Buffer.alloc(0) };
  }

  /** Sends a request that must succeed, with root's token once root has logged in. */
  async must(request: Request): Promise<Reply> {
    const reply = await this.send(request, this.root || undefined);
    assert.equal(reply.status, "OK", request.path);
    return reply;
  }
}
