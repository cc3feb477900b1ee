/** Reads a server's CPU time and memory, and the machine's steal time, from /proc. Linux only. */
import { readFileSync } from "node:fs";

/** USER_HZ: the unit of times in /proc, 100 on every Linux that Node runs on. */
const TICKS_PER_SECOND = 100;

/** utime + stime of a /proc/PID/stat line, in microseconds: of all threads, in steps of 10 ms. */
export function parseCpuMicros(stat: string): number {
  // The second field is the program's name in parentheses and may hold anything.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const ticks = Number(fields[11]) + Number(fields[12]);
  if (!Number.isSafeInteger(ticks)) throw new Error(`not a line of /proc/PID/stat: "${stat}"`);
  return ticks * (1_000_000 / TICKS_PER_SECOND);
}

/**
 * `steal` of /proc/stat, in milliseconds for each processor: how long this virtual machine had work
 * while its host ran something else. 0 on a real machine.
 */
export function parseStolenMs(stat: string): number {
  const ticks = Number(/^cpu +(?:[0-9]+ ){7}([0-9]+)/.exec(stat)?.[1]);
  const processors = stat.match(/^cpu[0-9]/gm)?.length;
  if (Number.isNaN(ticks) || processors === undefined) throw new Error("not a page of /proc/stat");
  return (ticks * (1000 / TICKS_PER_SECOND)) / processors;
}

export function readStolenMs(): number {
  return parseStolenMs(readFileSync("/proc/stat", "utf8"));
}

export interface Memory {
  /** The current resident memory (VmRSS). */
  readonly rssBytes: number;
  /** The peak resident memory since the process started (VmHWM). */
  readonly peakRssBytes: number;
  /** Resident memory that is not backed by a file (RssAnon): heaps and buffers. */
  readonly anonymousBytes: number;
}

export function parseMemory(status: string): Memory {
  return {
    rssBytes: kilobytes(status, "VmRSS"),
    peakRssBytes: kilobytes(status, "VmHWM"),
    anonymousBytes: kilobytes(status, "RssAnon"),
  };
}

function kilobytes(status: string, name: string): number {
  const found = new RegExp(`^${name}:\\s+([0-9]+) kB$`, "m").exec(status);
  if (found === null) throw new Error(`/proc/PID/status has no line ${name}`);
  return Number(found[1]) * 1024;
}

export function readCpuMicros(pid: number): number {
  return parseCpuMicros(readFileSync(`/proc/${pid}/stat`, "utf8"));
}

export function readMainThreadMicros(pid: number): number {
  return parseCpuMicros(readFileSync(`/proc/${pid}/task/${pid}/stat`, "utf8"));
}

/** The bytes that these processes have caused to be written to a device. */
export function sumWrittenBytes(pids: readonly number[]): number {
  const written = (pid: number): number =>
    Number(/^write_bytes: (\d+)$/m.exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]);
  return pids.reduce((sum, pid) => sum + written(pid), 0);
}

export function sumCpuMicros(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + readCpuMicros(pid), 0);
}

export function readMemory(pid: number): Memory {
  return parseMemory(readFileSync(`/proc/${pid}/status`, "utf8"));
}

/** Samples a process's `anonymousBytes` every few milliseconds, and keeps the peak. */
export class PeakWatch {
  readonly #timer: NodeJS.Timeout;
  readonly #pid: number;
  #peakBytes = 0;

  constructor(pid: number, periodMs: number) {
    this.#pid = pid;
    this.#timer = setInterval(() => this.#look(), periodMs);
    this.#look();
  }

  #look(): void {
    try {
      this.#peakBytes = Math.max(this.#peakBytes, readMemory(this.#pid).anonymousBytes);
    } catch {
      // The process has exited. The case runner reports that, and stops the other members.
      clearInterval(this.#timer);
    }
  }

  /** Stops sampling, and returns the peak in bytes. */
  stop(): number {
    clearInterval(this.#timer);
    this.#look();
    return this.#peakBytes;
  }
}
