/**
 * The valid options of each call. A value outside its declared type is accepted if it has always
 * had its evident meaning, such as "10" for a limit, or the false of `isTemporary && id`.
 */
import { OptionCheck, type Rule } from "./option-check.ts";

/** The value is checked where it is used. */
const ANY: Rule = { expected: "", accepts: () => true };
/** For an option that is compared with `true`. */
const BOOLEAN: Rule = { expected: "true or false", accepts: (value) => value === true || !value };
/** For an option that is on if its value is truthy. */
const TRUTHY: Rule = {
  ...BOOLEAN,
  accepts: (value) => BOOLEAN.accepts(value) || value === 1 || value === "1" || value === "true",
};
export const NUMBER: Rule = {
  expected: "a number",
  accepts: (value) =>
    value === false ||
    ((typeof value === "number" || typeof value === "string") && !Number.isNaN(Number(value))),
};
const ID: Rule = {
  expected: "a bigint",
  accepts: (value) => typeof value === "bigint" || typeof value === "string" || value === false,
};
const FUNCTION: Rule = { expected: "a function", accepts: (value) => typeof value === "function" };
const OBJECT: Rule = {
  expected: "an object",
  accepts: (value) => typeof value === "object" || !value,
};
/** For an option with which a read selects keys. */
const ONLY_IN_GET: Rule = {
  expected: "left out, since a delete removes every key in its range",
  accepts: (value) => !value,
};

function oneOf(...names: readonly string[]): Rule {
  const expected = `one of "${names.join('", "')}"`;
  return { expected, accepts: (value) => names.includes(value as string) };
}

const FILTER = oneOf("noPut", "noDelete");
const TTL: Rule = { ...ANY, alias: ["expire", "expires", "expiresIn", "expireIn", "ex", "EX"] };

const signal: Rule = {
  expected: "an AbortSignal",
  accepts: (value) => typeof (value as AbortSignal).addEventListener === "function",
  alias: ["abortSignal"],
};

const call = {
  signal,
  timeoutMs: ANY,
  endpoint: ANY,
  preferNearest: TRUTHY,
  requireLeader: TRUTHY,
  isRepeatable: BOOLEAN,
  failFast: TRUTHY,
};

const span = {
  rangeEnd: { ...ANY, alias: ["end"] },
  prefix: { ...BOOLEAN, alias: ["recursive"] },
  fromKey: BOOLEAN,
};

const prevKv = { ...TRUTHY, alias: ["prev", "previous"] };

export const CALL = new OptionCheck(call);

export const SPAN = new OptionCheck(span);

export const GET = new OptionCheck({
  ...call,
  ...span,
  limit: NUMBER,
  revision: { ...NUMBER, alias: ["rev"] },
  serializable: TRUTHY,
  sortOrder: { ...oneOf("none", "ascend", "descend"), alias: ["order", "sort", "reverse"] },
  sortTarget: { ...oneOf("key", "version", "create", "mod", "value"), alias: ["sortBy"] },
  keysOnly: TRUTHY,
  countOnly: TRUTHY,
  minModRevision: NUMBER,
  maxModRevision: NUMBER,
  minCreateRevision: NUMBER,
  maxCreateRevision: NUMBER,
  withIncarnation: BOOLEAN,
});

export const PUT = new OptionCheck({
  ...call,
  lease: ID,
  prevKv,
  ignoreValue: TRUTHY,
  ignoreLease: TRUTHY,
  ttlSeconds: TTL,
});

export const DELETE = new OptionCheck({
  ...call,
  ...span,
  prevKv,
  limit: ONLY_IN_GET,
  minModRevision: ONLY_IN_GET,
  maxModRevision: ONLY_IN_GET,
  minCreateRevision: ONLY_IN_GET,
  maxCreateRevision: ONLY_IN_GET,
});
export const COMMIT = new OptionCheck({ ...call, withIncarnation: BOOLEAN });
export const COMPACT = new OptionCheck({ ...call, physical: TRUTHY });

/** With `ttlSeconds`, which an update refuses with an explanation. */
export const UPDATE = new OptionCheck({ ...call, lease: ID, ttlSeconds: TTL });

export const WATCH = new OptionCheck({
  ...span,
  startRevision: { ...NUMBER, alias: ["rev", "revision", "fromRevision"] },
  incarnation: ANY,
  prevKv,
  progressNotify: TRUTHY,
  filters: {
    expected: 'an array of "noPut" and "noDelete"',
    accepts: (value) => Array.isArray(value) && value.every((one) => FILTER.accepts(one)),
  },
  signal,
  endpoint: ANY,
  requireLeader: TRUTHY,
});

export const GRANT = new OptionCheck({ ...call, id: ID });
export const TIME_TO_LIVE = new OptionCheck({ ...call, keys: TRUTHY });
export const KEEP_ALIVE = new OptionCheck({
  ttlSeconds: NUMBER,
  onRenewed: FUNCTION,
});
export const SESSION = new OptionCheck({ ...call, ttlSeconds: TTL, lease: ID });

export const WAIT = new OptionCheck({ signal });
const lock = { signal, tryOnly: { ...BOOLEAN, alias: ["try", "tryLock"] } };
export const LOCK = new OptionCheck(lock);
export const WITH_LOCK = new OptionCheck({ ...lock, ttlSeconds: TTL });
export const LEAD = new OptionCheck({ signal, ttlSeconds: TTL, onError: FUNCTION });

export const MEMBER_LIST = new OptionCheck({ ...call, linearizable: TRUTHY });
export const MEMBER_ADD = new OptionCheck({ ...call, isLearner: TRUTHY });

export const GUARD = new OptionCheck({
  key: ANY,
  prefix: BOOLEAN,
  equals: ANY,
  conditions: ANY,
  maxStaleMs: ANY,
  method: ANY,
  graceMs: ANY,
  onChange: ANY,
  lock: ANY,
  name: ANY,
  registryPrefix: ANY,
  signal,
});

export const GUARD_CONDITION = new OptionCheck({
  key: ANY,
  field: ANY,
  equals: ANY,
  notEquals: ANY,
});

export const CLIENT = new OptionCheck({
  endpoints: { ...ANY, alias: ["endpoint", "hosts"] },
  tls: { ...ANY, alias: ["ssl"] },
  user: { ...OBJECT, alias: ["username"] },
  token: ANY,
  namespace: ANY,
  timeoutMs: ANY,
  connectTimeoutMs: { ...NUMBER, alias: ["dialTimeout"] },
  keepalive: ANY,
  requireLeader: TRUTHY,
  preferNearest: TRUTHY,
  sendBytesMax: NUMBER,
  receiveBytesMax: NUMBER,
  userAgent: ANY,
});

export const KEEPALIVE = new OptionCheck({
  timeMs: NUMBER,
  timeoutMs: NUMBER,
  permitWithoutStream: TRUTHY,
});

export const TLS = new OptionCheck({
  ca: { ...ANY, alias: ["cacert", "caCert", "caFile", "rootCertificate"] },
  cert: { ...ANY, alias: ["certFile", "certChain"] },
  key: { ...ANY, alias: ["keyFile", "privateKey"] },
  insecureSkipVerify: BOOLEAN,
  serverName: ANY,
  credentials: FUNCTION,
});
