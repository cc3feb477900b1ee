/** Traffic profiles: which requests are sent, on how many keys, by how many clients. */

/** How often each kind of request is chosen, by weight. */
export interface Weights {
  readonly put: number;
  readonly deleteKey: number;
  readonly deleteRange: number;
  /** A transaction with several puts and deletes, or with a compare and a single write. */
  readonly txn: number;
  readonly get: number;
  readonly list: number;
  /** A read at an older revision. */
  readonly oldRead: number;
  readonly serializableRead: number;
}

/** To add traffic, add a field here, and a client that sends through `ClientSide.ask`. */
export interface Profile {
  readonly name: string;
  /** Clients that send each request to a random member. */
  readonly clients: number;
  /** Longest pause between an answer and the next request. */
  readonly restMaxMs: number;
  readonly keys: number;
  /** Appended to every value. */
  readonly valuePadding?: string;
  readonly weights: Weights;
  /** Clients that send requests from the whole schema, including invalid ones. */
  readonly schemaClients?: number;
  /** Clients that grant a lease, attach keys, renew it, and revoke it or let it expire. */
  readonly leaseClients: number;
  /** Clients that keep a list of objects by watching, and change them by compare-and-put. */
  readonly controllers: number;
  /** The Kubernetes-style clients only create and delete objects, and never update them. */
  readonly isCreateDelete: boolean;
  /** A client raises the NOSPACE alarm and disarms it soon after. */
  readonly hasAlarms: boolean;
  /** Clients that open one watch after another. */
  readonly watchers: number;
  /** Range of a watch's start revision, relative to the latest known revision. */
  readonly watchOffsetMin: number;
  readonly watchOffsetMax: number;
  /** Time between two compactions; 0 = none. */
  readonly compactEveryMs: number;
  /** A compaction leaves between zero and twice this many revisions. */
  readonly compactKeep: number;
  /** Clients retry until the outcome is known. Otherwise they retry only sometimes. */
  readonly isPatient: boolean;
  /** How long a client waits for a response. After that the outcome is unknown. */
  readonly timeoutMs: number;
}

const WEIGHTS: Weights = {
  put: 30,
  deleteKey: 5,
  deleteRange: 2,
  txn: 8,
  get: 20,
  list: 8,
  oldRead: 4,
  serializableRead: 10,
};

const BASE: Profile = {
  name: "mixed",
  clients: 4,
  restMaxMs: 60,
  keys: 8,
  weights: WEIGHTS,
  leaseClients: 2,
  controllers: 1,
  isCreateDelete: false,
  hasAlarms: true,
  watchers: 3,
  watchOffsetMin: -100,
  watchOffsetMax: 100,
  compactEveryMs: 1_500,
  compactKeep: 20,
  isPatient: false,
  timeoutMs: 10_000,
};

function only(weights: Partial<Weights>): Weights {
  const none: Weights = {
    put: 0,
    deleteKey: 0,
    deleteRange: 0,
    txn: 0,
    get: 0,
    list: 0,
    oldRead: 0,
    serializableRead: 0,
  };
  return { ...none, ...weights };
}

const READS = { get: 20, list: 8, oldRead: 4, serializableRead: 8 };

export const PROFILES: readonly Profile[] = [
  BASE,
  {
    ...BASE,
    name: "put",
    weights: only({ ...READS, put: 60 }),
    leaseClients: 0,
    controllers: 0,
    hasAlarms: false,
  },
  {
    ...BASE,
    name: "put-delete-lease",
    weights: only({ ...READS, put: 40, deleteKey: 15 }),
    leaseClients: 4,
    controllers: 0,
  },
  {
    ...BASE,
    name: "txn",
    weights: only({ ...READS, put: 10, txn: 50 }),
    leaseClients: 0,
    controllers: 0,
  },
  {
    ...BASE,
    name: "delete",
    weights: only({ ...READS, put: 35, deleteKey: 25, deleteRange: 8 }),
    leaseClients: 0,
    controllers: 0,
    watchers: 5,
    compactEveryMs: 300,
  },
  {
    ...BASE,
    name: "kubernetes",
    clients: 0,
    leaseClients: 1,
    controllers: 6,
    watchers: 4,
  },
  {
    ...BASE,
    name: "kubernetes-create-delete",
    clients: 0,
    leaseClients: 0,
    controllers: 6,
    isCreateDelete: true,
    watchers: 4,
    compactEveryMs: 400,
    compactKeep: 2,
  },
];

export function profileNamed(name: string): Profile {
  const found = PROFILES.find((profile) => profile.name === name);
  if (found !== undefined) return found;
  const known = PROFILES.map((profile) => profile.name).join(", ");
  throw new RangeError(`there is no profile "${name}"; there are ${known}`);
}
