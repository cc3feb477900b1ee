/** Writes V8's call trees in pprof's format: a gzipped profile.proto. */
import type { Runtime } from "node:inspector";
import { basename } from "node:path";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { emptyTableToken, Profile, type ProfileInput, StringTable } from "pprof-format";
import { type Timers, yieldToLoop } from "#io";

/** The number of samples that are encoded in one iteration of the event loop. */
const SLICE_SAMPLES = 200;

/** A function and, through `caller`, the stack that led to it. */
export interface Stack {
  readonly frame: Runtime.CallFrame;
  readonly caller: Stack | undefined;
}

export interface ProfileSample {
  readonly stack: Stack;
  /** One number for each of the profile's `types`. They are rounded. */
  readonly values: readonly number[];
}

type ValueType = readonly [type: string, unit: string];

export interface SampledProfile {
  /** The kinds of value that each sample has. pprof shows the last kind by default. */
  readonly types: readonly ValueType[];
  readonly periodType: ValueType;
  readonly period: number;
  /** The wall time at which sampling began. */
  readonly startMs: number;
  readonly durationMs: number;
  readonly samples: Iterable<ProfileSample>;
}

/**
 * Encodes the profile in slices, and lets the event loop run between them. Each slice of samples is
 * encoded as a separate profile message. This works because concatenated protobuf messages decode
 * as one message, with their lists appended.
 */
export async function encodePprof(profile: SampledProfile, timers: Timers): Promise<Buffer> {
  const encoder = new SliceEncoder();
  const slices = [encoder.header(profile)];
  let samples: ProfileSample[] = [];
  await yieldToLoop(timers);
  for (const sample of profile.samples) {
    if (samples.push(sample) < SLICE_SAMPLES) continue;
    slices.push(encoder.slice(samples));
    samples = [];
    await yieldToLoop(timers);
  }
  slices.push(encoder.slice(samples), encoder.strings.encode());
  return promisify(gzip)(Buffer.concat(slices));
}

class SliceEncoder {
  readonly strings = new StringTable();
  /** The ID of each function. It also serves as the ID of the function's only pprof location. */
  readonly #ids = new Map<string, number>();
  readonly #stackIds = new Map<Stack, number>();
  /**
   * The functions that first appear in the current batch of samples, and so must be encoded in it.
   */
  #added: { readonly id: number; readonly frame: Runtime.CallFrame }[] = [];

  header({ types, periodType, period, startMs, durationMs }: SampledProfile): Uint8Array {
    const valueType = ([type, unit]: ValueType) => ({
      type: this.strings.dedup(type),
      unit: this.strings.dedup(unit),
    });
    const filename = this.strings.dedup("holdfast");
    return encode({
      sampleType: types.map(valueType),
      periodType: valueType(periodType),
      period,
      timeNanos: BigInt(Math.round(startMs)) * 1_000_000n,
      durationNanos: BigInt(Math.round(durationMs)) * 1_000_000n,
      // The `has...` flags tell pprof not to look for a binary with symbols.
      mapping: [{ id: 1, filename, hasFunctions: true, hasFilenames: true, hasLineNumbers: true }],
    });
  }

  slice(samples: readonly ProfileSample[]): Uint8Array {
    this.#added = [];
    const sample = samples.map(({ stack, values }) => {
      const locationId: number[] = [];
      for (let at: Stack | undefined = stack; at !== undefined; at = at.caller) {
        locationId.push(this.#stackIds.get(at) ?? this.#identify(at));
      }
      return { locationId, value: values.map(Math.round) };
    });
    return encode({
      sample,
      location: this.#added.map(({ id, frame }) => {
        return { id, mappingId: 1, line: [{ functionId: id, line: frame.lineNumber + 1 }] };
      }),
      function: this.#added.map(({ id, frame }) => ({
        id,
        name: this.strings.dedup(nameOf(frame)),
        filename: this.strings.dedup(frame.url.replace(/^file:\/\//, "")),
        startLine: frame.lineNumber + 1,
      })),
    });
  }

  #identify(stack: Stack): number {
    const { frame } = stack;
    const key = `${frame.scriptId} ${frame.lineNumber} ${frame.functionName}`;
    let id = this.#ids.get(key);
    if (id === undefined) {
      id = this.#ids.size + 1;
      this.#ids.set(key, id);
      this.#added.push({ id, frame });
    }
    this.#stackIds.set(stack, id);
    return id;
  }
}

function encode(fields: ProfileInput): Uint8Array {
  return new Profile({ ...fields, stringTable: new StringTable(emptyTableToken) }).encode();
}

/**
 * Returns the function's name with its file and line. V8 names a method without its class, so pprof
 * would otherwise merge different methods that have the same name.
 */
function nameOf({ functionName, url, lineNumber }: Runtime.CallFrame): string {
  const name = functionName || "(anonymous)";
  return url === "" ? name : `${name} ${basename(url)}:${lineNumber + 1}`;
}
