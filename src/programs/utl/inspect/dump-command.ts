/** `dump`: lists the keys of a snapshot or a stopped member, or the entries in the member's WAL. */
import { bytesFromLatin1, plural } from "#base";
import { badArgs, switchFlag } from "#cli";
import { formatId } from "#datadir";
import { shown } from "#key-view";
import type { UndoRange } from "#undo";
import { isDirectory } from "../restore-input.ts";
import type { UtlCommand } from "../types.ts";
import { readSources, readSpan, SOURCE_FLAGS } from "./arguments.ts";
import { inScratch, pairsOf, withLocalState } from "./local-state.ts";
import { type Source, withMemberFiles } from "./member-files.ts";
import { InspectOutput, pairFields, uncommittedNote } from "./output.ts";
import { describeEntry, readEntries } from "./wal-entries.ts";

export const dump: UtlCommand = {
  usage: "[options] <data-dir | file>",
  description:
    "Reads Holdfast's or etcd's data without changing it, including member.quarantine-* and\n" +
    "before-disaster-*. To list keys, it needs space for a copy of the store in TMPDIR.",
  examples: [
    { line: "etcdutl dump snap.db --prefix /app/", says: "list some keys of a snapshot" },
    { line: "etcdutl dump /var/lib/holdfast --wal", says: "list a stopped member's WAL" },
  ],
  flags: [...SOURCE_FLAGS, switchFlag("wal", "list the entries in the WAL, instead of the keys")],
  arity: [1, 1],
  run: async (_context, args, flags) => {
    const output = new InspectOutput(flags);
    const [source] = readSources(args, flags) as [Source];
    if (!flags.on("wal")) return await dumpKeys(source, readSpan(flags), output);
    if (flags.isGiven("prefix")) throw badArgs("--wal lists all entries, and takes no --prefix");
    if (!isDirectory(source.path))
      throw badArgs(`--wal needs a data directory, not ${source.path}`);
    await dumpWal(source, output);
  },
};

function dumpKeys(source: Source, span: UndoRange, output: InspectOutput): Promise<void> {
  return withLocalState(source, async (state) => {
    let keys = 0;
    for await (const pair of pairsOf(state.store, span)) {
      const key = bytesFromLatin1(pair.key);
      const history = { create_revision: pair.createRevision, version: pair.version };
      output.line(shown(key), { type: "key", key, ...history }, pairFields(pair));
      keys += 1;
    }
    const revision = state.store.currentRevision;
    const note = uncommittedNote(source.path, state);
    output.line(`${note}${plural(keys, "key")} at revision ${revision}.`, {
      type: "summary",
      keys,
      revision,
      committed_revision: state.committedRevision,
    });
  });
}

async function dumpWal(source: Source, output: InspectOutput): Promise<void> {
  const { metadata, hardState, lastIndex } = await inScratch((scratch) =>
    withMemberFiles(source, scratch, ({ paths }) =>
      readEntries(paths.wal, (entry, committed) => {
        const { index, term } = entry;
        const { operation, ...fields } = describeEntry(entry);
        const start = `${index}  term ${term}${committed ? "" : "  uncommitted"}  ${operation}`;
        output.line(start, { type: "entry", index, term, committed, operation }, fields);
      }),
    ),
  );
  const [member, cluster] = [formatId(metadata.nodeId), formatId(metadata.clusterId)];
  const { commit } = hardState;
  output.line(
    `Member ${member} of cluster ${cluster}: the WAL ends at index ${lastIndex}, and is known ` +
      `to be committed up to ${commit}.`,
    { type: "summary", member, cluster, last_index: lastIndex, commit_index: commit },
  );
}
