/** Reads the proxy environment variables, and provides an HTTPS agent for proxy tunnels. */
import type { Agent } from "node:http";
import type { RequestOptions } from "node:https";
import type { Duplex } from "node:stream";
import type { ConnectionOptions } from "node:tls";
import { assert } from "#base";
import { bypassesProxy } from "#host/outbound";
import { Failure } from "./failure.ts";
import { type Env, variable } from "./settings.ts";

// Avoid `import`, which would also load Node.js's whole fetch implementation.
const https = process.getBuiltinModule("node:https");

/** The timeout for connecting, opening the tunnel and the TLS handshake, in total. */
const OPEN_MS_MAX = 30_000;

/**
 * Returns the `proxyEnv` option of a Node.js agent for `target`, or undefined if no proxy applies.
 * As in curl and the AWS CLI, a lowercase variable takes precedence over the uppercase one, and the
 * proxy's scheme is optional.
 */
export function proxyVariables(env: Env, target: URL): Record<string, string> | undefined {
  const either = (name: string): string | undefined =>
    variable(env, name.toLowerCase()) ?? variable(env, name);
  const name = target.protocol === "https:" ? "HTTPS_PROXY" : "HTTP_PROXY";
  const [value, noProxy = ""] = [either(name), either("NO_PROXY")];
  if (value === undefined || bypassesProxy(target, noProxy)) return undefined;
  const url = URL.parse(value.includes("://") ? value : `http://${value}`);
  if (url === null || !/^https?:$/.test(url.protocol) || /%(?![\da-f]{2})/i.test(url.href)) {
    throw new Failure(
      `${name} is not valid; set it to http://HOST:PORT, and percent-encode any password`,
    );
  }
  return { [name]: url.href };
}

/**
 * Sets the options of an agent's connections to its proxy. Node.js has no public way to do that,
 * and would use its own roots and NODE_TLS_REJECT_UNAUTHORIZED for an HTTPS proxy.
 */
export function setProxyOptions(agent: Agent, options: ConnectionOptions): void {
  const key = Object.getOwnPropertySymbols(agent).find((it) => it.description === "kProxyConfig");
  assert(key !== undefined, "an agent with a proxy has its configuration");
  const config = Reflect.get(agent, key) as { proxyConnectionOptions: object };
  Object.assign(config.proxyConnectionOptions, options);
}

/**
 * Works around two Node.js problems. When a proxy refuses a tunnel, Node.js leaves the connection
 * open with no error listener, so a reset becomes an uncaught exception. It also never closes a
 * tunnel whose TLS handshake hangs.
 */
export class TunnelAgent extends https.Agent {
  readonly #opening = new Set<Duplex>();

  override createConnection(
    options: RequestOptions,
    done?: (error: Error | null, stream: Duplex) => void,
  ): Duplex {
    const opened = (error: Error | null, stream: Duplex): void => {
      settle();
      if (error !== null) socket.destroy();
      done?.(error, stream);
    };
    const socket = super.createConnection(options, opened) as Duplex;
    const limit = setTimeout(() => socket.destroy(), OPEN_MS_MAX).unref();
    const settle = (): void => {
      clearTimeout(limit);
      this.#opening.delete(socket);
    };
    this.#opening.add(socket);
    // On an error, only clean up here. The request receives the error through `done`, or from the
    // TLS socket inside the tunnel.
    socket.on("error", settle).on("close", settle);
    return socket;
  }

  override destroy(): void {
    for (const socket of this.#opening) socket.destroy();
    super.destroy();
  }
}
