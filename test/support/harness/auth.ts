/** A gRPC client for tests of authentication: raw requests, each with a token of its own. */
import assert from "node:assert/strict";
import { Client, credentials, Metadata } from "@grpc/grpc-js";
import {
  AuthenticateRequestSchema,
  AuthenticateResponseSchema,
  type AuthRequest,
  decodeMessage,
  encodeAuthRequest,
  encodeMessage,
} from "#wire";
import type { Method } from "./client.ts";
import { encode, type Part } from "./proto.ts";

export interface Request {
  readonly path: string;
  readonly bytes: Buffer;
}

export interface Reply {
  /** "OK", or the status code and message. */
  readonly status: string;
  readonly bytes: Buffer;
}

export const DENIED = "7 etcdserver: permission denied";
export const NO_USER = "3 etcdserver: user name is empty";
export const BAD_TOKEN = "16 etcdserver: invalid auth token";
export const READ = 0;
export const WRITE = 1;
export const READWRITE = 2;

export function request<Q extends object, R extends object>(
  method: Method<Q, R>,
  message: Part<Q>,
): Request {
  return { path: method.path, bytes: encode(method.request, message) };
}

/** Fields that are left out are zero. */
export function authRequest(message: Partial<AuthRequest> & Pick<AuthRequest, "type">): Request {
  const name = message.type.replace(/^./, (letter) => letter.toUpperCase());
  const method = /^(User|Role)/.test(name) ? name : `Auth${name}`;
  return { path: `/etcdserverpb.Auth/${method}`, bytes: encodeAuthRequest(message as AuthRequest) };
}

export function grant(name: string, permType: number, key: string, rangeEnd = ""): Request {
  const perm = { permType, key: Buffer.from(key), rangeEnd: Buffer.from(rangeEnd) };
  return authRequest({ type: "roleGrantPermission", name, perm });
}

export function loginRequest(name: string, password: string): Request {
  const bytes = encodeMessage(AuthenticateRequestSchema, { name, password });
  return { path: "/etcdserverpb.Auth/Authenticate", bytes };
}

export function tokenIn({ bytes }: Reply): string {
  return decodeMessage(AuthenticateResponseSchema, bytes).token;
}

export class AuthClient {
  readonly #client: Client;

  constructor(address: string) {
    this.#client = new Client(address, credentials.createInsecure(), {
      "grpc.use_local_subchannel_pool": 1,
      "grpc.initial_reconnect_backoff_ms": 50,
      "grpc.max_reconnect_backoff_ms": 250,
    });
  }

  send({ path, bytes }: Request, token?: string): Promise<Reply> {
    const metadata = new Metadata({ waitForReady: true });
    if (token !== undefined) metadata.set("token", token);
    const same = (buffer: Buffer): Buffer => buffer;
    const options = { deadline: Date.now() + 60_000 };
    return new Promise((resolve) => {
      this.#client.makeUnaryRequest(path, same, same, bytes, metadata, options, (error, answer) => {
        const status = error === null ? "OK" : `${error.code} ${error.details}`;
        resolve({ status, bytes: answer ?? Buffer.alloc(0) });
      });
    });
  }

  async status(sent: Request, token?: string): Promise<string> {
    return (await this.send(sent, token)).status;
  }

  async must(sent: Request, token?: string): Promise<Reply> {
    const reply = await this.send(sent, token);
    assert.equal(reply.status, "OK", sent.path);
    return reply;
  }

  /** Passwords are the user's name followed by "-secret". */
  async login(name: string): Promise<string> {
    return tokenIn(await this.must(loginRequest(name, `${name}-secret`)));
  }

  /** Adds a user, with a role of the same name. */
  async addUser(name: string, token?: string): Promise<void> {
    await this.must(authRequest({ type: "userAdd", name, password: `${name}-secret` }), token);
    await this.must(authRequest({ type: "roleAdd", name }), token);
    await this.must(authRequest({ type: "userGrantRole", user: name, role: name }), token);
  }

  /** Resolves to root's token. */
  async enable(): Promise<string> {
    await this.addUser("root");
    await this.must(authRequest({ type: "enable" }));
    return this.login("root");
  }

  close(): void {
    this.#client.close();
  }
}
