/** `make-mirror` (CT-28): copies keys to another cluster, then replicates their changes. */
import { type Client, connect, type KeyValue, op, type Op, type WatchEvent } from "#client";
import {
  badArgs,
  CliError,
  countFlag,
  Exit,
  type Flags,
  type FlagSpec,
  switchFlag,
  textFlag,
} from "#cli";
import type { Command } from "../command.ts";
import type { Context } from "../context.ts";
import { dialTimeoutOf, readPem } from "#cli/open-client";

const PAGE_PAIRS = 1_000;
const REPORT_MS = 30_000;
/** The server's default for --max-txn-ops. */
const OPS_MAX_DEFAULT = 128;
/** Bytes per batch of the initial copy. The server's default request limit is 1.5 MiB. */
const COPY_BYTES_MAX = 1024 * 1024;

const FLAGS: readonly FlagSpec[] = [
  textFlag("prefix", "", "mirror only keys with this prefix"),
  countFlag("rev", 0, "skip the initial copy and replicate changes from this revision"),
  countFlag("max-txn-ops", OPS_MAX_DEFAULT, "maximum number of operations per transaction"),
  textFlag("dest-prefix", "", "prefix that replaces --prefix in the destination"),
  switchFlag("no-dest-prefix", "strip --prefix from keys in the destination"),
  textFlag("dest-cert", "", "client certificate for the destination"),
  textFlag("dest-key", "", "private key of --dest-cert"),
  textFlag("dest-cacert", "", "CA bundle for verifying the destination"),
  {
    ...switchFlag(
      "dest-insecure-transport",
      "use no TLS unless an endpoint or certificate requires it",
    ),
    initial: "true",
  },
  textFlag("dest-user", "", "name[:password] for the destination; prompts for a missing password"),
  textFlag("dest-password", "", "password of --dest-user"),
];

export const makeMirror: Command = {
  usage: "[options] <destination>",
  description:
    "Copies all keys to the destination cluster, then replicates changes until stopped. Prints\n" +
    "the number of copied keys every 30 seconds. Fails if the source compacts revisions that it\n" +
    "still needs.",
  examples: [
    { line: "etcdctl make-mirror backup.example:2379", says: "mirror all keys" },
    {
      line: "etcdctl make-mirror --prefix=app/ --dest-prefix=copy/ backup.example:2379",
      says: "mirror one prefix to a different prefix",
    },
  ],
  flags: FLAGS,
  run: async (context, args, flags) => {
    const [destination, ...others] = args;
    if (destination === undefined || others.length > 0) {
      throw badArgs("make-mirror takes one destination argument");
    }
    const rename = renamer(flags);
    const source = await context.client();
    const target = await openDestination(context, flags, destination);
    const mirror = new Mirror({
      source,
      target,
      rename,
      prefix: flags.text("prefix"),
      opsMax: Math.max(1, flags.count("max-txn-ops")),
    });
    const report = setInterval(() => context.out(`${mirror.copied}\n`), REPORT_MS);
    const stop = new AbortController();
    const unhook = context.io.onInterrupt(() => stop.abort());
    try {
      const from = flags.count("rev");
      const revision = from > 0 ? from : (await mirror.copyAll(stop.signal)) + 1;
      await mirror.follow(revision, stop.signal);
    } catch (error) {
      if (!stop.signal.aborted) throw error;
      throw new CliError("interrupted", Exit.INTERRUPTED);
    } finally {
      clearInterval(report);
      unhook();
      target.close();
    }
  },
};

/** Returns a function that maps a source key to its destination key. */
export function renamer(flags: Flags): (key: Buffer) => Buffer {
  const prefix = Buffer.from(flags.text("prefix"));
  const isStripped = flags.on("no-dest-prefix");
  const given = flags.text("dest-prefix");
  if (isStripped && given !== "") {
    throw badArgs(
      "`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one",
    );
  }
  const destPrefix = isStripped || given !== "" ? Buffer.from(given) : prefix;
  return (key) => Buffer.concat([destPrefix, key.subarray(prefix.length)]);
}

async function openDestination(context: Context, flags: Flags, endpoint: string): Promise<Client> {
  const path = (name: string): Buffer | undefined => {
    const text = flags.text(name);
    return text === "" ? undefined : readPem(text);
  };
  const tls = { ca: path("dest-cacert"), cert: path("dest-cert"), key: path("dest-key") };
  const isTls =
    tls.ca !== undefined || tls.cert !== undefined || !flags.on("dest-insecure-transport");
  const text = flags.text("dest-user");
  const [, name = text, inText] = /^([^:]*):(.*)$/s.exec(text) ?? [];
  const given = flags.text("dest-password") || inText;
  const user =
    text === ""
      ? undefined
      : { name, password: given ?? (await context.io.readPassword("Destination Password: ")) };
  return connect({
    endpoints: [endpoint],
    tls: isTls ? tls : undefined,
    user,
    connectTimeoutMs: dialTimeoutOf(context.flags),
    waitsForQuota: true,
    likeEtcdctl: true,
  });
}

export interface MirrorOptions {
  readonly source: Client;
  readonly target: Client;
  readonly prefix: string;
  readonly rename: (key: Buffer) => Buffer;
  readonly opsMax: number;
}

export class Mirror {
  readonly #options: MirrorOptions;
  /** The number of puts and deletes mirrored so far. */
  copied = 0;

  constructor(options: MirrorOptions) {
    this.#options = options;
  }

  /** Copies all keys as of one revision, and returns that revision. */
  async copyAll(signal: AbortSignal): Promise<number> {
    const { source, prefix, rename } = this.#options;
    let revision = 0;
    for await (const page of source.kv.pages(prefix, { signal, pageSize: PAGE_PAIRS })) {
      revision = page.header.revision;
      for (const part of byBytes(page.kvs)) {
        await this.#send(
          part.map((kv) => op.put(rename(kv.key), kv.value)),
          signal,
        );
      }
    }
    return revision;
  }

  /** Replicates changes from `startRevision` until `signal` is aborted or a call fails. */
  async follow(startRevision: number, signal: AbortSignal): Promise<void> {
    const { source, prefix } = this.#options;
    for await (const batch of source.watch(prefix, { prefix: true, startRevision, signal })) {
      for (const events of byRevision(batch.events)) {
        await this.#send(
          events.map((event) => this.#opOf(event)),
          signal,
        );
      }
    }
  }

  #opOf({ type, kv }: WatchEvent): Op {
    const key = this.#options.rename(kv.key);
    return type === "put" ? op.put(key, kv.value) : op.delete(key);
  }

  /** Commits `ops` as one transaction, or as several if there are more than `opsMax`. */
  async #send(ops: readonly Op[], signal: AbortSignal): Promise<void> {
    const { target, opsMax } = this.#options;
    for (let at = 0; at < ops.length; at += opsMax) {
      const success = ops.slice(at, at + opsMax);
      await target.kv.txn({ compare: [], success, failure: [] }).commit({ signal });
      this.copied += success.length;
    }
  }
}

/**
 * Splits key-value pairs, in order, into batches of at most COPY_BYTES_MAX bytes. A pair that
 * exceeds the limit gets its own batch.
 */
function byBytes(kvs: readonly KeyValue[]): KeyValue[][] {
  const parts: KeyValue[][] = [];
  let partBytes = Number.POSITIVE_INFINITY;
  for (const kv of kvs) {
    const bytes = kv.key.length + kv.value.length;
    if (partBytes + bytes > COPY_BYTES_MAX) {
      parts.push([]);
      partBytes = 0;
    }
    parts.at(-1)?.push(kv);
    partBytes += bytes;
  }
  return parts;
}

function byRevision(events: readonly WatchEvent[]): WatchEvent[][] {
  const groups: WatchEvent[][] = [];
  let revision = -1;
  for (const event of events) {
    if (event.kv.modRevision !== revision) groups.push([]);
    revision = event.kv.modRevision;
    groups.at(-1)?.push(event);
  }
  return groups;
}
