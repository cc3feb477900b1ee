/** Decodes the request of a committed entry. An entry that cannot be decoded stops the member. */
import { MalformedError } from "#base";
import { decodeRaftRequest, type Entry, type RaftRequest } from "#wire";

/** An operation that etcd uses in its downgrade tests. It has no effect, in etcd or here. */
const DOWNGRADE_VERSION_TEST = 9_900;

/** A committed entry that cannot be decoded. Fatal: skipping it would make this member diverge. */
export class InapplicableEntry extends Error {
  constructor({ index }: Entry, reason: string) {
    super(
      `cannot apply log entry ${index}: ${reason}; it was probably written by a newer version of ` +
        "Holdfast or etcd, so upgrade this member; its data is intact",
    );
    this.name = "InapplicableEntry";
  }
}

/** Decodes the request in a normal, non-empty entry. Throws InapplicableEntry. */
export function decodeEntry(entry: Entry): RaftRequest {
  let request: RaftRequest;
  try {
    request = decodeRaftRequest(entry.data);
  } catch (error) {
    if (error instanceof MalformedError) throw new InapplicableEntry(entry, error.message);
    throw error;
  }
  const { operation } = request;
  if (operation.kind === "unknown" && operation.tag !== DOWNGRADE_VERSION_TEST) {
    throw new InapplicableEntry(entry, `unknown operation (field ${operation.tag})`);
  }
  return request;
}
