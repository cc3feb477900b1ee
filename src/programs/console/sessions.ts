/** Handles console logins, and gives each login session a connection to the cluster. */
import { createHash, randomBytes, timingSafeEqual } from "node:crypto";
import { type Client, isRefusal, METHODS, type TlsOptions } from "#client";
import { KnownEndpoints } from "./endpoints.ts";
import { Monitor } from "./monitor.ts";
import { isDenied, RequestRefused } from "./request.ts";

const SESSION_MS = 8 * 60 * 60_000;
const SESSIONS_MAX = 64;
/** Concurrent logins are limited, because each makes the cluster compute a bcrypt hash. */
const PENDING_LOGINS_MAX = 4;
const MEMBER_TIMEOUT_MS = 3_000;

export type Auth =
  { readonly mode: "none" | "cluster" } | { readonly mode: "token"; readonly token: string };

export interface SessionOptions {
  readonly auth: Auth;
  /** Connects as a cluster user or, without one, with the console's own credentials. */
  readonly connect: (user?: { name: string; password: string }) => Promise<Client>;
  /** The user of the console's own credentials, if they name one. */
  readonly userName?: string | undefined;
  /** TLS options for fetching the members' HTTP status pages. */
  readonly clusterTls?: TlsOptions | undefined;
}

export interface Connection {
  readonly client: Client;
  readonly monitor: Monitor;
  readonly userName: string | undefined;
}

export class Sessions {
  readonly #options: SessionOptions;
  readonly #client: Client;
  readonly #endpoints: KnownEndpoints;
  /** The cluster connection that all sessions share. Undefined if each user has their own. */
  readonly #shared: Connection | undefined;
  readonly #sessions = new Map<string, { connection: Connection; expiry: NodeJS.Timeout }>();
  #pendingLogins = 0;

  /** Takes ownership of `client`. */
  constructor(options: SessionOptions, client: Client) {
    this.#options = options;
    this.#client = client;
    this.#endpoints = new KnownEndpoints(client.endpoints);
    this.#shared =
      options.auth.mode === "cluster" ? undefined : this.#connectionOf(client, options.userName);
  }

  connection(session: string): Connection {
    const { mode } = this.#options.auth;
    const found = mode === "none" ? this.#shared : this.#sessions.get(session)?.connection;
    // The error's message is the auth mode, which tells the browser which login form to show.
    if (found === undefined) throw new RequestRefused("login", mode);
    return found;
  }

  /** Resolves with the new session's ID. */
  async login(name: string, secret: string): Promise<string> {
    const { auth } = this.#options;
    if (auth.mode === "token" && !timingSafeEqual(sha256(secret.trim()), sha256(auth.token))) {
      throw new RequestRefused(
        "denied",
        "The access token is wrong. Use the one that the console printed, or its token file.",
      );
    }
    const connection = this.#shared ?? (await this.#connectAs(name, secret));
    const [oldest = ""] = this.#sessions.keys();
    if (this.#sessions.size >= SESSIONS_MAX) this.logout(oldest);
    const session = randomBytes(32).toString("base64url");
    const expiry = setTimeout(() => this.logout(session), SESSION_MS);
    this.#sessions.set(session, { connection, expiry });
    return session;
  }

  logout(session: string): void {
    const found = this.#sessions.get(session);
    if (found === undefined) return;
    this.#sessions.delete(session);
    clearTimeout(found.expiry);
    if (found.connection === this.#shared) return;
    found.connection.monitor.close();
    found.connection.client.close();
  }

  close(): void {
    for (const session of this.#sessions.keys()) this.logout(session);
    this.#shared?.monitor.close();
    this.#client.close();
  }

  /**
   * Connects to the cluster as this user. The password is checked with a separate call, because
   * connecting accepts any password while auth is disabled.
   */
  async #connectAs(name: string, password: string): Promise<Connection> {
    if (this.#pendingLogins >= PENDING_LOGINS_MAX) {
      throw new RequestRefused("unavailable", "Too many logins are in progress. Try again.");
    }
    this.#pendingLogins += 1;
    try {
      const endpoint = await this.#servingEndpoint();
      await this.#client.unary(METHODS.authenticate, { name, password }, { endpoint });
    } catch (error) {
      if (isRefusal(error, "AuthFailed")) {
        throw new RequestRefused("denied", "The user name or password is wrong.");
      }
      if (!isRefusal(error, "AuthNotEnabled")) throw error;
      const remedy = "Enable it, or start the console with --auth token.";
      throw new RequestRefused("denied", `The cluster has authentication disabled. ${remedy}`);
    } finally {
      this.#pendingLogins -= 1;
    }
    return this.#connectionOf(await this.#options.connect({ name, password }), name);
  }

  /** The first member with a leader to respond, so that a frozen one cannot fail a login. */
  async #servingEndpoint(): Promise<string> {
    const client = this.#client;
    this.#endpoints.applyTo(client);
    const options = { timeoutMs: MEMBER_TIMEOUT_MS, failFast: true, requireLeader: true };
    const asked = client.endpoints.map(async (endpoint) => {
      await client.cluster.memberList({ ...options, endpoint }).catch((error: unknown) => {
        if (!isRefusal(error, "UserEmpty") && !isDenied(error)) throw error;
      });
      return endpoint;
    });
    return await Promise.any(asked).catch(({ errors: [error] }: AggregateError) => {
      const text = "Nobody can log in, because the cluster has no quorum or does not respond.";
      const remedy = `Run \`holdfast health\` for the cause. (${(error as Error).message})`;
      throw new RequestRefused("unavailable", `${text} ${remedy}`);
    });
  }

  #connectionOf(client: Client, userName: string | undefined): Connection {
    const monitor = new Monitor(client, this.#endpoints, this.#options.clusterTls);
    return { client, monitor, userName };
  }
}

function sha256(text: string): Buffer {
  return createHash("sha256").update(text).digest();
}
