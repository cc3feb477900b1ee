/**
 * Parses AWS's shared `config` and `credentials` files. An error gives the line number but never
 * quotes the line, which may contain a secret.
 */
import { constants, open } from "node:fs/promises";
import { errorText } from "#base";
import { userText } from "#base/user-text";
import { holdingTimers } from "#host";
import { sleep } from "#io";
import { Failure } from "./failure.ts";

/** A section's settings by lowercase name. Nested ones have names like "s3.addressing_style". */
export type Section = ReadonlyMap<string, string>;

/**
 * Matches a comment: a whole line, or the rest of a line after a section header or a space. A "#"
 * that begins a value does not start a comment, since a password may begin with one.
 */
const COMMENT = /^\s*[#;].*|(?<=^\s*\[[^\]]*\])\s*[#;].*|(?<=[^\s=])\s+[#;].*|\s[#;]\s.*/s;

/** Sections by name. "[profile NAME]" and "[NAME]" are both "NAME". */
export function parseSharedFile(bytes: Uint8Array, path: string): Map<string, Section> {
  const sections = new Map<string, Map<string, string>>();
  let section: Map<string, string> | undefined;
  let parent: { key: string; indent: number } | undefined;
  for (const [index, raw] of decode(bytes, path).split("\n").entries()) {
    const invalid = (problem: string): Failure =>
      new Failure(`${path}, line ${index + 1}: ${problem}`);
    const line = raw.replace(COMMENT, "").trim();
    if (line === "") continue;
    if (line.includes("\ufffd")) throw invalid("not valid UTF-8; save the file as UTF-8");

    const header = /^\[\s*(?:profile\s+)?(.+?)\s*\]$/.exec(line)?.[1];
    if (header !== undefined) {
      const name = unquote(header).replaceAll(/\s+/g, " ");
      section = sections.get(name) ?? new Map();
      sections.set(name, section);
      parent = undefined;
      continue;
    }

    const [, name, value = ""] = /^([\w.-]+)\s*[=:]\s*(.*)$/.exec(line) ?? [];
    if (name === undefined) throw invalid('expected "[profile]" or "name = value"');
    if (section === undefined)
      throw invalid('a setting outside any profile; put "[default]" above it');
    const key = name.toLowerCase();
    const indent = raw.length - raw.trimStart().length;
    if (parent !== undefined && indent > parent.indent) {
      section.set(`${parent.key}.${key}`, unquote(value));
    } else {
      parent = value === "" ? { key, indent } : undefined;
      if (unquote(value) !== "") section.set(key, unquote(value));
    }
  }
  return sections;
}

function decode(bytes: Uint8Array, path: string): string {
  try {
    return userText(bytes, path, { replacesInvalid: true });
  } catch (error) {
    throw new Failure(errorText(error));
  }
}

function unquote(text: string): string {
  return /^(["'“‘])(.*)["'”’]$/.exec(text)?.[2] ?? text;
}

export interface SharedFile {
  readonly sections: ReadonlyMap<string, Section>;
  /** The path, and why the file was not read. For messages. */
  readonly description: string;
}

/**
 * Reads an AWS config or credentials file. A missing file is treated as empty. So is an unreadable
 * file at the default path (`isNamed` is false), which systemd's ProtectHome may have hidden.
 */
export async function readSharedFile(path: string, isNamed: boolean): Promise<SharedFile> {
  let bytes: Buffer;
  try {
    bytes = await readSettingsFile(path);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== "ENOENT" && isNamed) throw unreadable(path, error);
    const reason = code === "ENOENT" ? "no such file" : `cannot be read: ${code}`;
    return { sections: new Map(), description: `${path} (${reason})` };
  }
  return { sections: parseSharedFile(bytes, path), description: path };
}

/** How long to wait for the writer of a pipe, which may be prompting for a password. */
const PIPE_WAIT_MS_MAX = 60_000;
const PIPE_POLL_MS = 20;
const FILE_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Reads a file or a pipe. A pipe is polled, because a blocking read would hold a thread of the pool
 * that also writes the WAL.
 */
export async function readSettingsFile(path: string): Promise<Buffer> {
  const file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const endMs = performance.now() + PIPE_WAIT_MS_MAX;
  const chunks: Buffer[] = [];
  try {
    for (let bytes = 0; bytes <= FILE_BYTES_MAX;) {
      const read = await file.read().catch((error: NodeJS.ErrnoException) => {
        if (error.code !== "EAGAIN" || performance.now() > endMs) throw error;
        return sleep(holdingTimers, PIPE_POLL_MS).then(() => undefined);
      });
      if (read === undefined) continue;
      if (read.bytesRead === 0) return Buffer.concat(chunks);
      chunks.push(Buffer.copyBytesFrom(read.buffer, 0, read.bytesRead));
      bytes += read.bytesRead;
    }
    throw Object.assign(new Error(`${path} is larger than 16 MiB`), { code: "EFBIG" });
  } finally {
    await file.close();
  }
}

export function unreadable(path: string, error: unknown): Failure {
  const { code } = error as NodeJS.ErrnoException;
  return new Failure(`cannot read ${path} (${code}); check its path and permissions`);
}
