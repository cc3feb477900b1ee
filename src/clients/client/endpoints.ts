/** Converts endpoints, as users write them, to URLs, and rejects malformed ones. */
import { Code } from "#errors";
import { ClientError } from "./error.ts";
import { shown } from "./arguments.ts";

const SCHEME = /^(https?|unixs?):\/\//;
const SOCKET = /^unixs?:\/\/./;
const HOST_AND_PORT = /^https?:\/\/(?:\[[\w:.%]+\]|[^:@?#/[\]\s,"']*):(\d{1,5})$/;
const FORMS = "host:port, http://host:port, https://host:port, unix:///path or unixs:///path";

export class EndpointReader {
  readonly #scheme: string;
  readonly #isLenient: boolean;

  /** If `isLenient`, any endpoint is accepted, as by etcdctl. A malformed one fails to connect. */
  constructor(isTls: boolean, isLenient: boolean) {
    this.#scheme = isTls ? "https" : "http";
    this.#isLenient = isLenient;
  }

  /** Returns the URL of a single endpoint. Throws ClientError if it is malformed. */
  one(endpoint: string): string {
    const problem = this.problemOf(endpoint);
    if (problem === undefined) return this.urlOf(endpoint);
    throw new ClientError(Code.INVALID_ARGUMENT, problem, { isUnprocessed: true });
  }

  /** The distinct URLs of a client's endpoints. Throws TypeError. */
  list(given: string | readonly string[]): string[] {
    const entries: unknown = typeof given === "string" ? given.split(",") : given;
    if (!Array.isArray(entries)) {
      throw new TypeError(`endpoints must be a string or an array of strings, not ${shown(given)}`);
    }
    const endpoints = entries.flatMap(partsOf).filter((part) => part.trim() !== "");
    if (endpoints.length === 0) throw new TypeError("endpoints must name at least one server");
    for (const endpoint of endpoints) {
      const problem = this.problemOf(endpoint);
      if (problem !== undefined) throw new TypeError(problem);
    }
    return [...new Set(endpoints.map((endpoint) => this.urlOf(endpoint)))];
  }

  problemOf(endpoint: string): string | undefined {
    const url = this.urlOf(endpoint);
    if (this.#isLenient) return undefined;
    if (SOCKET.test(url) || Number(HOST_AND_PORT.exec(url)?.[1]) <= 65_535) {
      if (this.#scheme === "http" || /^\w+s:/.test(url)) return undefined;
      return `the endpoint "${url}" is not encrypted, but tls is given: use https:// or unixs://`;
    }
    // Hide any password in the URL, because the error may be logged.
    const named = endpoint.trim().replace(/[^/]*@/, "***@");
    return `the endpoint "${named}" is malformed: write it as ${FORMS}`;
  }

  /** Adds the default scheme, and removes trailing slashes. */
  urlOf(endpoint: string): string {
    const text = endpoint.trim();
    const url = SCHEME.test(text) ? text : `${this.#scheme}://${text}`;
    return url.startsWith("http") ? url.replace(/\/+$/, "") : url;
  }
}

/** Splits an entry at commas, except those inside the path of a Unix socket. */
function partsOf(entry: unknown): string[] {
  if (typeof entry !== "string") {
    throw new TypeError(`each endpoint must be a string, not ${shown(entry)}`);
  }
  return entry.split(SOCKET.test(entry) ? /,(?=\s*\w+:\/\/)/ : ",");
}
