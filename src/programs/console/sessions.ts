/** Handles console logins, and gives each login session a connection to the cluster. */
import { createHash, randomBytes, timingSafeEqual } from "node:crypto";
import { type Client, isRefusal, METHODS, type TlsOptions } from "#client";
import { Monitor } from "./monitor.ts";
import { RequestRefused } from "./request.ts";

const SESSION_MS = 8 * 60 * 60_000;
const SESSIONS_MAX = 64;
/** Concurrent logins are limited, because each makes the cluster compute a bcrypt hash. */
const PENDING_LOGINS_MAX = 4;

export type Auth =
  { readonly mode: "none" | "cluster" } | { readonly mode: "token"; readonly token: string };

export interface SessionOptions {
  readonly auth: Auth;
  /** Connects as a cluster user or, without one, with the console's own credentials. */
  readonly connect: (user?: { name: string; password: string }) => Promise<Client>;
  /** TLS options for fetching the members' HTTP status pages. */
  readonly clusterTls?: TlsOptions | undefined;
}

export interface Connection {
  readonly client: Client;
  readonly monitor: Monitor;
}

export class Sessions {
  readonly #options: SessionOptions;
  readonly #client: Client;
  /** The cluster connection that all sessions share. Undefined if each user has their own. */
  readonly #shared: Connection | undefined;
  readonly #sessions = new Map<string, { connection: Connection; expiry: NodeJS.Timeout }>();
  #pendingLogins = 0;

  /** Takes ownership of `client`. */
  constructor(options: SessionOptions, client: Client) {
    this.#options = options;
    this.#client = client;
    this.#shared = options.auth.mode === "cluster" ? undefined : this.#connectionOf(client);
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
    if (auth.mode === "token" && !timingSafeEqual(sha256(secret), sha256(auth.token))) {
      throw new RequestRefused("denied", "The access token is wrong.");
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
      await this.#client.unary(METHODS.authenticate, { name, password });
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
    return this.#connectionOf(await this.#options.connect({ name, password }));
  }

  #connectionOf(client: Client): Connection {
    return { client, monitor: new Monitor(client, this.#options.clusterTls) };
  }
}

function sha256(text: string): Buffer {
  return createHash("sha256").update(text).digest();
}
