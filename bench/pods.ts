/**
 * Any number of Kubernetes pods, as kube-apiserver 1.34 stores them (about 10 KB each), made from
 * the 120 invented ones in data/pods.jsonl.gz.
 *
 * Plain copies would compress far better than a real cluster. So each copy gets its own names, IDs,
 * hashes and ports. They keep their lengths, which keeps the protobuf valid.
 */
import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { ByteReader, Prng } from "#base";

export interface Pod {
  readonly key: string;
  readonly value: Buffer;
}

interface Token {
  readonly at: number;
  readonly text: string;
}

/** kube-apiserver's prefix of a protobuf value: "k8s\0". */
const MAGIC_BYTES = 4;
const TOKEN = /\b[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}\b|\b[\da-f]{6,}\b|\b\d{4}\b|[A-Za-z]+/g;
/** The samples build their names from a list of words, which their variables show. */
const VARIABLE = /([A-Z]+)_([A-Z]+)_\d/g;

/** Yields pods without end. The same seed gives the same pods. */
export function* pods(seed = 1): Generator<Pod, never> {
  const samples = readSamples();
  const words = new Set(
    samples.flatMap(({ value }) =>
      [...value.latin1Slice().matchAll(VARIABLE)].flatMap((match) => match.slice(1)),
    ),
  );
  const wordsByLength = Map.groupBy(words, ({ length }) => length);
  const isVaried = ({ text }: Token): boolean =>
    /\d/.test(text) || (words.has(text.toUpperCase()) && !/[A-Z][a-z]/.test(text));
  const templates = samples.map(({ key, value }) => {
    const nameAt = key.lastIndexOf("/");
    const inKey = tokensIn(key.slice(nameAt), nameAt).filter(isVaried);
    const inValue = [...tokensInMessage(value, MAGIC_BYTES, value.length)].filter(isVaried);
    return { key: Buffer.from(key), value, inKey, inValue };
  });
  const prng = new Prng(seed);
  const fresh = (text: string): string => {
    if (/^\d{4}$/.test(text)) return String(1_000 + prng.below(9_000));
    if (/\d/.test(text)) return text.replaceAll(/[^-]/g, () => prng.below(16).toString(16));
    const choices = wordsByLength.get(text.length) as string[];
    const word = choices[prng.below(choices.length)] as string;
    return text === text.toUpperCase() ? word : word.toLowerCase();
  };
  for (;;) {
    for (const { key, value, inKey, inValue } of templates) {
      // What is equal within a pod stays equal.
      const replacements = new Map<string, string>();
      const copy = (bytes: Buffer, tokens: readonly Token[]): Buffer => {
        const result = Buffer.from(bytes);
        for (const { at, text } of tokens) {
          if (!replacements.has(text)) replacements.set(text, fresh(text));
          result.latin1Write(replacements.get(text) as string, at);
        }
        return result;
      };
      yield { key: copy(key, inKey).toString(), value: copy(value, inValue) };
    }
  }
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
