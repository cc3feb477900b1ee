/**
 * Recognizes file formats that users mistake for a snapshot, so that the error can name the format
 * instead of reporting corruption.
 */
import type { ReadableFile } from "#io";
import { SnapshotCorrupt } from "./errors.ts";

export interface OtherFormat {
  /** The words that follow "the file is" in the error message. */
  readonly description: string;
  readonly advice: string;
  /** The name of the compression format, such as "gzip", if the file is compressed. */
  readonly compression?: string;
  /** Whether the file is a member's store file. */
  readonly isStore?: boolean;
}

/** Bytes read from the start of the file: enough to include every format signature. */
const HEAD_BYTES = 512;

const compressed = (name: string, command: string): OtherFormat => ({
  description: `compressed with ${name}`,
  advice: `decompress it with \`${command}\``,
  compression: name,
});
const archive = (name: string): OtherFormat => ({
  description: `a ${name} archive`,
  advice: "extract it, and use the snapshot or the backup directory in it",
});

/**
 * The magic bytes of each known format, as [offset, bytes in hex, format]. None of them matches a
 * bbolt file.
 */
const SIGNATURES: readonly (readonly [number, string, OtherFormat])[] = [
  [0, "1f8b08", compressed("gzip", "gunzip")],
  [0, "28b52ffd", compressed("zstd", "zstd -d")],
  // A skippable frame, which pzstd writes first.
  [0, "502a4d18", compressed("zstd", "zstd -d")],
  [0, "fd377a585a00", compressed("xz", "xz -d")],
  [0, "425a68", compressed("bzip2", "bunzip2")],
  [0, "04224d18", compressed("lz4", "lz4 -d")],
  [
    0,
    Buffer.from("age-encryption.org/").toString("hex"),
    {
      description: "encrypted with age",
      advice: "decrypt it with `age -d -i KEY_FILE`; --identity reads only a whole backup location",
    },
  ],
  [0, "504b0304", archive("zip")],
  [257, "7573746172", archive("tar")],
  [
    24,
    "dec0efbe",
    {
      description: "the LMDB store of a Holdfast data directory",
      advice: "restore it with `holdfast utl snapshot restore --skip-hash-check`",
      isStore: true,
    },
  ],
];

const WAL_SEGMENT: OtherFormat = {
  description: "a WAL segment",
  advice: "to restore scheduled backups, give their directory with --from",
};

/**
 * Identifies a file that is in a known format other than a snapshot, such as gzip. Returns
 * undefined for a snapshot, whether intact or not, and for an unknown format.
 */
export async function otherFormatOf(file: ReadableFile): Promise<OtherFormat | undefined> {
  const head = Buffer.alloc(HEAD_BYTES);
  await file.read(head, 0);
  for (const [offset, signature, format] of SIGNATURES) {
    if (head.toString("hex", offset, offset + signature.length / 2) === signature) return format;
  }
  // A bbolt file begins with page number 0, and a WAL segment with a non-zero record length.
  return file.path.endsWith(".wal") && head.readBigUInt64LE(0) !== 0n ? WAL_SEGMENT : undefined;
}

/** Throws a SnapshotCorrupt whose message says what the file is, if that is known. */
export async function refuseOtherFormat(file: ReadableFile): Promise<void> {
  const format = await otherFormatOf(file);
  if (format === undefined) return;
  const { description, advice } = format;
  throw new SnapshotCorrupt(
    { path: file.path, offset: 0, found: description, wanted: "a bbolt file" },
    `${file.path} is not a snapshot: it is ${description}; ${advice}`,
  );
}
