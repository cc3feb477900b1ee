/**
 * `--force-new-cluster`: computes the log changes that make one member the only one. No I/O.
 *
 * The uncommitted tail of the log is kept (etcd drops it), because only the lost members may have
 * known that an acknowledged write was committed. The tail is cut only at its first configuration
 * change. Then changes that make this member the only one are appended and marked as committed.
 * They differ from ordinary removals only in having no request ID, which marks them as forced.
 */
import { encodeMemberRecord } from "#apply";
import { assert, MalformedError } from "#base";
import {
  type ConfChange,
  ConfChangeType,
  type ConfState,
  decodeConfChange,
  decodeConfChangeV2,
  encodeConfChange,
  type Entry,
  EntryType,
  type HardState,
  marshal,
} from "#wire";

export interface ForceSingleOptions {
  /** This member's ID. */
  readonly id: bigint;
  /** This member's URLs, used if it is not in the configuration. */
  readonly peerUrls: readonly string[];
  /** The store's applied point; `confState` is the configuration at that point. */
  readonly applied: { readonly index: number; readonly term: number };
  readonly confState: ConfState;
  /** The IDs in the members table. They are removed even if the configuration lacks them. */
  readonly memberIds: readonly bigint[];
  readonly hardState: HardState;
  /** All of the log after `applied`, in order and without gaps. */
  readonly entries: readonly Entry[];
}

export interface ForcedLog {
  /** The prefix of `entries` that is kept. */
  readonly kept: readonly Entry[];
  /** To be appended after `kept` and synced with `hardState`, before the member starts. */
  readonly appended: readonly Entry[];
  /** The hard state to write. Its commit index covers all of `appended`. */
  readonly hardState: HardState;
  /** Set if an entry in `kept` removes this member, whose ID can then never be added again. */
  readonly removesSelf: boolean;
}

export function forceSingle(options: ForceSingleOptions): ForcedLog {
  const { id, applied, hardState } = options;
  const commit = Math.max(hardState.commit, applied.index);
  const kept = keptOf(options.entries, commit);
  const members = new Configuration(options.confState, options.memberIds);
  for (const entry of kept) members.apply(entry);
  const last = kept.at(-1) ?? applied;
  assert(last.index === applied.index + kept.length, "the kept entries must follow the store");
  const term = Math.max(hardState.term, last.term);
  let { index } = last;
  const appended: Entry[] = [];
  const append = (type: number, data: Buffer): void => {
    index += 1;
    appended.push({ type, term, index, data });
  };
  // Leave a joint configuration first: it allows no other change.
  if (members.isJoint) append(EntryType.CONF_CHANGE_V2, Buffer.alloc(0));
  // Make this member a voter before removing the others, so that there is always a voter.
  const own = ownChange(options, members);
  if (own !== undefined) append(EntryType.CONF_CHANGE, marshal(encodeConfChange, own));
  for (const other of [...members.ids].sort((a, b) => (a < b ? -1 : 1))) {
    if (other === id) continue;
    const removal = change(ConfChangeType.REMOVE_NODE, other, "");
    append(EntryType.CONF_CHANGE, marshal(encodeConfChange, removal));
  }
  const removesSelf = members.removed.has(id);
  return { kept, appended, hardState: { term, vote: hardState.vote, commit: index }, removesSelf };
}

function keptOf(entries: readonly Entry[], commit: number): readonly Entry[] {
  const end = entries.findIndex(({ type, index }) => index > commit && type !== EntryType.NORMAL);
  return end < 0 ? entries : entries.slice(0, end);
}

function ownChange(options: ForceSingleOptions, members: Configuration): ConfChange | undefined {
  const { id, peerUrls } = options;
  if (members.voters.has(id)) return undefined;
  if (members.ids.has(id)) {
    return change(ConfChangeType.ADD_NODE, id, `{"id":${id},"peerURLs":null,"isPromote":true}`);
  }
  const record = { id, peerUrls: [...peerUrls], isLearner: false, name: "", clientUrls: [] };
  return change(ConfChangeType.ADD_NODE, id, encodeMemberRecord(record));
}

function change(type: number, nodeId: bigint, context: string): ConfChange {
  return { id: 0n, type, nodeId, context: Buffer.from(context) };
}

/** Tracks the members and voters while entries are applied. */
class Configuration {
  readonly voters: Set<bigint>;
  readonly ids: Set<bigint>;
  readonly removed = new Set<bigint>();
  isJoint: boolean;

  constructor(confState: ConfState, memberIds: readonly bigint[]) {
    const { voters, votersOutgoing, learners, learnersNext } = confState;
    this.voters = new Set(voters);
    this.ids = new Set([...voters, ...votersOutgoing, ...learners, ...learnersNext, ...memberIds]);
    this.isJoint = votersOutgoing.length > 0;
  }

  /**
   * Applies the entry if it is a configuration change. Like a running member, ignores a change that
   * cannot be decoded.
   */
  apply(entry: Entry): void {
    try {
      if (entry.type === EntryType.CONF_CHANGE) {
        const { type, nodeId } = decodeConfChange(entry.data);
        this.#change(type, nodeId);
      } else if (entry.type === EntryType.CONF_CHANGE_V2) {
        const { changes } = decodeConfChangeV2(entry.data);
        this.isJoint = changes.length > 1;
        for (const { type, nodeId } of changes) this.#change(type, nodeId);
      }
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
    }
  }

  #change(type: number, nodeId: bigint): void {
    if (type === ConfChangeType.REMOVE_NODE) {
      this.voters.delete(nodeId);
      this.ids.delete(nodeId);
      this.removed.add(nodeId);
    } else if (type === ConfChangeType.ADD_NODE) {
      this.voters.add(nodeId);
      this.ids.add(nodeId);
    } else if (type === ConfChangeType.ADD_LEARNER) {
      this.voters.delete(nodeId);
      this.ids.add(nodeId);
    }
  }
}
