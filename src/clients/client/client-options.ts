import {
  borrowBytes,
  optionsReader,
  type Reader,
  readBytes,
  reader,
  readFlag,
  readFunction,
  readPositive,
  readText,
  refuseTogether,
} from "./arguments.ts";
import { readTimeout } from "./option-rules.ts";

/** Options of {@link connect}. Only `endpoints` is required. */
export interface ClientOptions {
  /**
   * "http://host:port", "https://host:port", "unix:///path", "unixs:///path", or "host:port", which
   * is https when `tls` is given. At least one, in an array or separated by commas.
   */
  readonly endpoints: string | readonly string[];
  /** Trusted CAs and the client certificate. Every endpoint must then use TLS. */
  readonly tls?: TlsOptions | undefined;
  /** Logs in as this user before the first call, and again whenever the token is rejected. */
  readonly user?: { readonly name: string; readonly password: string } | undefined;
  /** An existing auth token, instead of `user`. It is not renewed. */
  readonly token?: string | undefined;
  /**
   * A prefix that is added to the keys of KV calls, watches, live maps, locks, elections and
   * guards, and removed from the keys in responses. Default: none.
   */
  readonly namespace?: string | undefined;
  /** Default timeout of unary calls, in milliseconds; Infinity = none. Default 10 000. */
  readonly timeoutMs?: number | undefined;
  /** Connection timeout in milliseconds, including TLS and HTTP/2 setup. Default 5 000. */
  readonly connectTimeoutMs?: number | undefined;
  /** Detects dead connections by pinging a server that is silent while a call is open. */
  readonly keepalive?: {
    /**
     * How long the server may be silent before a ping. Default 6 000. Servers disconnect a client
     * that pings more often than every 5 s.
     */
    readonly timeMs?: number | undefined;
    /** How long to wait for a reply before dropping the connection. Default 3 000. */
    readonly timeoutMs?: number | undefined;
    /** Also pings while no call is open. Default false. */
    readonly permitWithoutStream?: boolean | undefined;
  };
  /** Makes members that have no leader reject calls at once. Default false. */
  readonly requireLeader?: boolean | undefined;
  /**
   * Uses the nearest healthy endpoints if the others are much farther away. If false, calls go
   * round-robin to all endpoints, and latency is not measured. Default true.
   */
  readonly preferNearest?: boolean | undefined;
  /** Maximum request size in bytes. Default 2 MiB. */
  readonly sendBytesMax?: number | undefined;
  /** Maximum response size in bytes. Default 2 GiB. */
  readonly receiveBytesMax?: number | undefined;
  /** The `user-agent` header of requests. Default "holdfast-client". */
  readonly userAgent?: string | undefined;
  /** @internal For the CLI: time spent waiting for a rate quota is excluded from the timeout. */
  readonly waitsForQuota?: boolean | undefined;
  /**
   * @internal Reports errors as etcdctl does. The cause of a timeout appears only in `detail`, and
   * a malformed endpoint fails to connect instead of being rejected at once.
   */
  readonly likeEtcdctl?: boolean | undefined;
}

/** How the client verifies servers, and the certificate that it presents to them. */
export interface TlsOptions {
  /** CA certificates in PEM. Default: the CAs that Node.js trusts. */
  readonly ca?: string | Buffer | undefined;
  /** Client certificate in PEM, used with `key` for mutual TLS. */
  readonly cert?: string | Buffer | undefined;
  /** The private key of `cert`, in PEM. */
  readonly key?: string | Buffer | undefined;
  /** Accepts any server certificate, which allows man-in-the-middle attacks. */
  readonly insecureSkipVerify?: boolean | undefined;
  /** The name to verify the server certificate against. Default: the endpoint's host. */
  readonly serverName?: string | undefined;
  /**
   * Called before each new connection, for certificates that change. Its result replaces `ca`,
   * `cert` and `key`. Return the same object while they are unchanged, so they are parsed once.
   */
  readonly credentials?: (() => Promise<Pick<TlsOptions, "ca" | "cert" | "key">>) | undefined;
}

const readPem: Reader<string | Buffer> = (given, name) => {
  if (typeof given !== "string") return readBytes(given, `tls.${name}`);
  if (given.includes("-----BEGIN ")) return given;
  // OpenSSL would report "no start line" for a certificate or key, and ignore such a CA. The text
  // is not shown, since it may be a private key in another format.
  throw new TypeError(`tls.${name} must be PEM text; for a file, pass its contents, not its name`);
};

const PEMS = { ca: readPem, cert: readPem, key: readPem };

/** Reads the result of `tls.credentials`. */
export const readCredentials = optionsReader<Pick<TlsOptions, "ca" | "cert" | "key">>(PEMS);

const readTls = optionsReader<TlsOptions>(
  { ...PEMS, insecureSkipVerify: readFlag, serverName: readText, credentials: readFunction },
  ({ cert, key, credentials }) => {
    if ((cert === undefined) === (key === undefined) || credentials !== undefined) return;
    throw new TypeError("tls.cert and tls.key work only together: give both");
  },
);

const readUser = optionsReader<NonNullable<ClientOptions["user"]>>(
  { name: readText, password: readText },
  (user) => {
    readText(user.name, "user.name");
    readText(user.password, "user.password");
  },
);

const readPeriod = reader<number>(
  "a positive number of milliseconds",
  (given) => typeof given === "number" && given > 0,
);

const readOptions = optionsReader<ClientOptions>(
  {
    // EndpointReader checks them, since it depends on `tls`.
    endpoints: (given) => given as string,
    tls: readTls,
    user: readUser,
    token: readText,
    namespace: (given, name) => borrowBytes(readText(given, name), name).toString(),
    timeoutMs: readTimeout,
    connectTimeoutMs: readPeriod,
    keepalive: optionsReader<NonNullable<ClientOptions["keepalive"]>>({
      timeMs: readPeriod,
      timeoutMs: readPeriod,
      permitWithoutStream: readFlag,
    }),
    requireLeader: readFlag,
    preferNearest: readFlag,
    sendBytesMax: readPositive,
    receiveBytesMax: readPositive,
    userAgent: readText,
    waitsForQuota: readFlag,
    likeEtcdctl: readFlag,
  },
  (options) => {
    refuseTogether(options, "user", "token");
    if (options.likeEtcdctl !== true) refuseTogether(options.tls ?? {}, "ca", "insecureSkipVerify");
  },
);

export function readClientOptions(given: unknown): ClientOptions {
  return readOptions(given, "connect");
}
