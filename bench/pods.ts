/**
 * Any number of Kubernetes pods, as kube-apiserver 1.34 stores them (about 10 KB each), made from
 * the 120 invented ones in data/pods.jsonl.gz.
 *
 * Plain copies would compress far better than a real cluster. So each copy gets its own namespace,
 * names, IDs, hashes and ports. They keep their lengths, which keeps the protobuf valid.
 */
import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { ByteReader } from "#base";

export interface Pod {
  readonly key: string;
  readonly value: Buffer;
}

interface Token {
  readonly at: number;
  readonly text: string;
}

/** A distinct token of a sample. What is equal within a pod stays equal. */
interface Slot {
  /** Its position in `Template.fresh`. */
  readonly at: number;
  readonly length: number;
  /** Its possible replacements, one after the other. Undefined for hexadecimal digits. */
  readonly choices: Buffer | undefined;
}

/** Pairs of positions, from `Template.fresh` to a copy of `sample`, for 4 bytes and for 1. */
interface Patch {
  readonly sample: Buffer;
  readonly words: Int32Array;
  readonly bytes: Int32Array;
}

interface Template {
  readonly key: Patch;
  readonly value: Patch;
  readonly keySlots: readonly Slot[];
  readonly otherSlots: readonly Slot[];
  /** The replacements for the copy that is being made. */
  readonly fresh: DataView;
}

/** kube-apiserver's prefix of a protobuf value: "k8s\0". */
const MAGIC_BYTES = 4;
const TOKEN = /\b[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}\b|\b[\da-f]{6,}\b|\b\d{4}\b|[A-Za-z]+/g;
/** The samples build their names from a list of words, which their variables show. */
const VARIABLE = /([A-Z]+)_([A-Z]+)_\d/g;

/** Every sequence of four hexadecimal digits. */
const HEX_WORDS = new Int32Array(1 << 16).map((_, bits) =>
  [0, 4, 8, 12].reduce(
    (word, by) => (word << 8) | "0123456789abcdef".charCodeAt((bits >> by) & 15),
    0,
  ),
);
/** The random numbers are `mix` of a counter with this odd step. */
const STEP = 0x9e3779b9 | 0;
const numbersFrom = (first: number, count: number, prefix = ""): Buffer =>
  Buffer.from(Array.from({ length: count }, (_, at) => `${prefix}${first + at}`).join(""));
const PORTS = numbersFrom(1_000, 9_000);
const SAMPLE_NAMESPACE = "default";
/** Each is as long as the samples' namespace. */
const NAMESPACES = numbersFrom(100, 900, "team");

/** Makes any pod from its number, so that a load need not keep keys or values in memory. */
export class PodMaker {
  readonly prefix = "/registry/pods/";
  readonly #templates: readonly Template[];
  readonly #seed: number;

  /** The same seed gives the same pods. */
  constructor(seed = 1) {
    const samples = readSamples();
    const words = new Set(
      samples.flatMap(({ value }) =>
        [...value.latin1Slice().matchAll(VARIABLE)].flatMap((match) => match.slice(1)),
      ),
    );
    const isVaried = ({ text }: Token): boolean =>
      /\d/.test(text) || (words.has(text.toUpperCase()) && !/[A-Z][a-z]/.test(text));
    const wordsByLength = Map.groupBy(words, ({ length }) => length);
    const choicesOf = (text: string): Buffer | undefined => {
      if (text === SAMPLE_NAMESPACE) return NAMESPACES;
      if (/\d/.test(text)) return /^\d{4}$/.test(text) ? PORTS : undefined;
      const all = (wordsByLength.get(text.length) as string[]).join("");
      return Buffer.from(text === text.toUpperCase() ? all : all.toLowerCase());
    };
    this.#templates = samples.map((sample) => makeTemplate(sample, isVaried, choicesOf));
    this.#seed = mix(seed);
  }

  /** Consecutive numbers give keys in random order. */
  keyOf(index: number): string {
    const { key, keySlots, fresh } = this.#templateOf(index);
    fill(fresh, keySlots, this.#seedOf(index, 0));
    return patched(key, fresh).latin1Slice();
  }

  /**
   * The versions of a pod, which count from 1, have the same name and size. The result is a view of
   * `into` if it fits there.
   */
  valueOf(index: number, version: number, into?: Buffer): Buffer {
    const { value, keySlots, otherSlots, fresh } = this.#templateOf(index);
    fill(fresh, keySlots, this.#seedOf(index, 0));
    fill(fresh, otherSlots, this.#seedOf(index, version));
    return patched(value, fresh, into);
  }

  /** The size of key and value together. */
  bytesOf(index: number): number {
    const { key, value } = this.#templateOf(index);
    return key.sample.length + value.sample.length;
  }

  #templateOf(index: number): Template {
    return this.#templates[index % this.#templates.length] as Template;
  }

  /** For one version, no two pods have the same seed, so their names differ. */
  #seedOf(index: number, version: number): number {
    return mix(mix(index ^ this.#seed) + version);
  }
}

/** Yields pods without end. The same seed gives the same pods. */
export function* pods(seed = 1): Generator<Pod, never> {
  const maker = new PodMaker(seed);
  for (let index = 0; ; index += 1) {
    yield { key: maker.keyOf(index), value: maker.valueOf(index, 1) };
  }
}

/** A slot may be overrun by up to 7 bytes, which the next slot or the padding takes. */
function fill(fresh: DataView, slots: readonly Slot[], seed: number): void {
  let state = seed;
  for (const { at, length, choices } of slots) {
    if (choices === undefined) {
      for (let i = at; i < at + length; i += 8) {
        const bits = mix((state = (state + STEP) | 0));
        fresh.setInt32(i, HEX_WORDS[bits & 0xffff] as number, true);
        fresh.setInt32(i + 4, HEX_WORDS[bits >>> 16] as number, true);
      }
    } else {
      const from = ((mix((state = (state + STEP) | 0)) >>> 2) % (choices.length / length)) * length;
      for (let i = 0; i < length; i += 1) fresh.setUint8(at + i, choices[from + i] as number);
    }
  }
}

/** MurmurHash3's finalizer, a permutation of the 32-bit integers. */
function mix(value: number): number {
  const a = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  const b = Math.imul(a ^ (a >>> 13), 0xc2b2ae35);
  return b ^ (b >>> 16);
}

function patched({ sample, words, bytes }: Patch, fresh: DataView, into?: Buffer): Buffer {
  const { length } = sample;
  const copy =
    into !== undefined && into.length >= length
      ? into.subarray(0, length)
      : Buffer.allocUnsafe(length);
  copy.set(sample);
  const view = new DataView(copy.buffer, copy.byteOffset, length);
  for (let i = 0; i < words.length; i += 2) {
    view.setInt32(words[i + 1] as number, fresh.getInt32(words[i] as number, true), true);
  }
  for (let i = 0; i < bytes.length; i += 2) {
    copy[bytes[i + 1] as number] = fresh.getUint8(bytes[i] as number);
  }
  return copy;
}

function makeTemplate(
  { key, value }: Pod,
  isVaried: (token: Token) => boolean,
  choicesOf: (text: string) => Buffer | undefined,
): Template {
  const slots = new Map<string, Slot>();
  let freshBytes = 0;
  const patchOf = (sample: Buffer, tokens: readonly Token[]): Patch => {
    // The same word later in a pod names its scheduler or its service account.
    const namespace = tokens.find(({ text }) => text === SAMPLE_NAMESPACE);
    const [words, bytes]: [number[], number[]] = [[], []];
    for (const { at, text } of tokens.filter((each) => each === namespace || isVaried(each))) {
      let slot = slots.get(text);
      if (slot === undefined) {
        slot = { at: freshBytes, length: text.length, choices: choicesOf(text) };
        slots.set(text, slot);
        freshBytes += text.length;
      }
      for (const { 0: part, index } of text.matchAll(/[^-]+/g)) {
        const [list, width] = part.length < 4 ? [bytes, 1] : [words, 4];
        for (let i = 0; i < part.length; i += width) {
          const offset = index + Math.min(i, part.length - width);
          list.push(slot.at + offset, at + offset);
        }
      }
    }
    return { sample, words: Int32Array.from(words), bytes: Int32Array.from(bytes) };
  };
  const namespaceAt = key.indexOf(SAMPLE_NAMESPACE);
  const keyPatch = patchOf(Buffer.from(key), tokensIn(key.slice(namespaceAt), namespaceAt));
  const keySlots = [...slots.values()];
  const valuePatch = patchOf(value, [...tokensInMessage(value, MAGIC_BYTES, value.length)]);
  const otherSlots = [...slots.values()].slice(keySlots.length);
  return {
    key: keyPatch,
    value: valuePatch,
    keySlots,
    otherSlots,
    fresh: new DataView(new ArrayBuffer(freshBytes + 7)),
  };
}

function readSamples(): Pod[] {
  const text = gunzipSync(readFileSync(new URL("data/pods.jsonl.gz", import.meta.url))).toString();
  return text
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as { key: string; value: string })
    .map(({ key, value }) => ({ key, value: Buffer.from(value, "base64") }));
}

function tokensIn(text: string, offset: number): Token[] {
  return [...text.matchAll(TOKEN)].map(({ 0: found, index }) => ({
    at: offset + index,
    text: found,
  }));
}

/** The tokens in the strings of a message. A field that is all printable counts as a string. */
function* tokensInMessage(bytes: Buffer, lo: number, hi: number): Generator<Token> {
  const reader = new ByteReader(bytes, lo, hi);
  while (reader.pos < hi) {
    const isDelimited = (reader.tag() & 7) === 2;
    const number = Number(reader.bigUint());
    if (!isDelimited) continue;
    const start = reader.pos;
    reader.pos += number;
    const text = bytes.latin1Slice(start, reader.pos);
    yield* /^[ -~]*$/.test(text)
      ? tokensIn(text, start)
      : tokensInMessage(bytes, start, reader.pos);
  }
}
