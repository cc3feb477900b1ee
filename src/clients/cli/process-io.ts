/** Implements `CliIo` with the real streams, environment and signals of this process. */
import { readSync, writeSync } from "node:fs";
import { isatty } from "node:tty";
import { constants } from "node:os";
import { endsLine, markOf, userLines, userText } from "#base/user-text";
import type { Child, ChildEnd, CliIo } from "./io.ts";

const STDIN = 0;
const STDOUT = 1;
const STDERR = 2;
const LINE_BYTES_MAX = 16 * 1024 * 1024;
const PASSWORD_BYTES_MAX = 64 * 1024;

export function processIo(): CliIo {
  return {
    stdout: (data) => write(STDOUT, data),
    stderr: (text) => write(STDERR, text),
    env: process.env,
    isTerminal: isatty(STDOUT),
    isInteractive: isatty(STDIN),
    get columns() {
      return process.stdout.columns ?? 80;
    },
    get rows() {
      return process.stdout.rows ?? 24;
    },
    readStdin,
    stdinLines: () => userLines(restOfStdin(), "stdin", LINE_BYTES_MAX),
    readLine,
    readPassword,
    onTyped,
    onInterrupt,
    ownsProcess: true,
    start: (words, env) => startChild(words, env, "inherit"),
  };
}

/** Writes all of `data`, blocking if needed. If the pipe is closed, exits as if by SIGPIPE. */
function write(descriptor: number, data: string | Uint8Array): void {
  const bytes = typeof data === "string" ? Buffer.from(data, "utf8") : data;
  for (let at = 0; at < bytes.length;) {
    try {
      at += writeSync(descriptor, bytes, at);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === "EAGAIN") {
        Atomics.wait(NEVER, 0, 0, 1);
        continue;
      }
      // The terminal has hung up. Nobody can read the message, and the exit code must stay.
      if (code === "EIO" && descriptor === STDERR) return;
      if (code === "EPIPE") process.exit(SIGPIPE_EXIT);
      if (descriptor === STDOUT) write(STDERR, `Error: ${(error as Error).message}\n`);
      process.exit(WRITE_EXIT);
    }
  }
}

const NEVER = new Int32Array(new SharedArrayBuffer(4));
/** The exit code that a shell reports for a program killed by SIGPIPE: 128 + 13. */
const SIGPIPE_EXIT = 141;
/** The exit code when output cannot be written. */
const WRITE_EXIT = 6;

async function readStdin(bytesMax = LINE_BYTES_MAX): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of process.stdin as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > bytesMax) throw tooLarge(bytesMax);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

function tooLarge(bytesMax: number): Error {
  return new RangeError(`the input on stdin is too large: the limit is ${bytesMax} bytes`);
}

/** Prompts for a password. If stdin is not a terminal, reads its first line instead. */
async function readPassword(prompt: string): Promise<string> {
  if (!process.stdin.isTTY) return readLine().replace(/\n$/, "");
  write(STDERR, prompt);
  const { stdin } = process;
  stdin.setRawMode(true);
  stdin.setEncoding("utf8");
  return new Promise((resolve, reject) => {
    let typed = "";
    const end = (): void => {
      stdin.off("data", take);
      stdin.setRawMode(false);
      stdin.pause();
      write(STDERR, "\n");
    };
    const take = (text: string): void => {
      for (const letter of text) {
        if (letter === "\r" || letter === "\n") return (end(), resolve(typed));
        if (letter === "\u0003") return (end(), reject(new Error("interrupted")));
        if (letter === "\u0015")
          typed = ""; // Ctrl-U
        else if (letter === "\u007f" || letter === "\b") typed = typed.replace(/.$/su, "");
        else typed += letter;
      }
    };
    stdin.on("data", take);
    stdin.resume();
  });
}

function onTyped(take: (text: string) => void): (() => void) | undefined {
  const { stdin } = process;
  if (!stdin.isTTY) return undefined;
  stdin.setRawMode(true);
  stdin.setEncoding("utf8");
  stdin.on("data", take);
  stdin.resume();
  return () => {
    stdin.off("data", take);
    stdin.setRawMode(false);
    stdin.pause();
  };
}

/** The byte order mark that `readLine` has taken from stdin. */
let stdinMark: Buffer = Buffer.alloc(0);

async function* restOfStdin(): AsyncGenerator<Buffer> {
  yield stdinMark;
  yield* process.stdin;
}

/** Reads one line of stdin byte by byte, so that the rest stays unread for the command. */
function readLine(): string {
  const bytes = Buffer.alloc(PASSWORD_BYTES_MAX + 1);
  let length = stdinMark.copy(bytes);
  while (!endsLine(bytes.subarray(0, length))) {
    if (length > PASSWORD_BYTES_MAX) throw tooLarge(PASSWORD_BYTES_MAX);
    if (readByte(bytes.subarray(length, length + 1)) === 0) break;
    length += 1;
  }
  stdinMark = markOf(bytes);
  return userText(bytes.subarray(0, length), "the password on stdin");
}

function readByte(one: Buffer): number {
  for (;;) {
    try {
      return readSync(0, one);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN") return 0;
      Atomics.wait(NEVER, 0, 0, 10);
    }
  }
}

function onInterrupt(handle: (signal: "SIGINT" | "SIGTERM") => void): () => void {
  process.on("SIGINT", handle);
  process.on("SIGTERM", handle);
  return () => {
    process.off("SIGINT", handle);
    process.off("SIGTERM", handle);
  };
}

/** Starts a child process. `outputs` says where its stdout and stderr go, as in Node's `stdio`. */
export function startChild(
  words: readonly string[],
  env: Readonly<Record<string, string>>,
  outputs: "inherit" | "pipe",
  take: (data: Buffer) => void = () => undefined,
): Child {
  const [program = "", ...args] = words;
  const { spawn } = process.getBuiltinModule("node:child_process");
  const child = spawn(program, args, {
    env: { ...process.env, ...env },
    stdio: ["ignore", outputs, outputs],
  });
  child.stdout?.on("data", take);
  child.stderr?.on("data", take);
  const ended = new Promise<ChildEnd>((resolve) => {
    child.on("error", (error) => resolve({ exitCode: 1, error: startError(program, error) }));
    child.on("close", (code, signal) => resolve(endOf(code, signal)));
  });
  return { pid: child.pid, ended, kill: (signal) => void child.kill(signal) };
}

function endOf(code: number | null, signal: NodeJS.Signals | null): ChildEnd {
  if (signal !== null) {
    const name = SIGNAL_TEXTS[signal] ?? String(constants.signals[signal]);
    return { exitCode: 255, isSignaled: true, error: `signal: ${name}` };
  }
  return { exitCode: code ?? 1, error: code === 0 ? undefined : `exit status ${code ?? 1}` };
}

const SIGNAL_TEXTS: Readonly<Record<string, string>> = {
  SIGTERM: "terminated",
  SIGKILL: "killed",
  SIGINT: "interrupt",
  SIGHUP: "hangup",
  SIGSEGV: "segmentation fault",
};

function startError(program: string, error: Error): string {
  const { code } = error as NodeJS.ErrnoException;
  if (code === "EACCES") return `fork/exec ${program}: permission denied`;
  if (code !== "ENOENT") return error.message;
  if (program.includes("/")) return `fork/exec ${program}: no such file or directory`;
  return `exec: ${JSON.stringify(program)}: executable file not found in $PATH`;
}
