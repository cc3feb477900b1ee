/** The cluster secret file. Writing it again must not change what it means. */
import assert from "node:assert/strict";
import {
  formatSecretFile,
  parseSecretFile,
  type SecretFile,
} from "../../../../src/foundation/host/pki/secret-format.ts";
import { HostError } from "../../../../src/foundation/host/system/host-error.ts";
import { refused } from "../target.ts";

export const SOURCES = ["src/foundation/host/pki/secret-format.ts"];

export function seeds(): Buffer[] {
  const [current, next] = ["1", "2"].map((digit) => digit.repeat(64));
  const revoked = `revoked-serial ${"a".repeat(32)}\nrevoked-name a%20%C3%A9 2`;
  const text = formatSecretFile(parseSecretFile(`${current}\nnext ${next}\n${revoked}`, "seed"));
  return [Buffer.from(`${current}\r\n`), Buffer.from(text.replaceAll(/^#.*\n/gm, ""))];
}

export function fuzz(input: Buffer): boolean {
  let file: SecretFile;
  try {
    file = parseSecretFile(String(input), "input");
  } catch (error) {
    assert.doesNotMatch(String(error), /[\da-f]{32}/, "the error quotes a secret");
    return refused(error, HostError);
  }
  assert.deepEqual(parseSecretFile(formatSecretFile(file), "output"), file);
  return true;
}
