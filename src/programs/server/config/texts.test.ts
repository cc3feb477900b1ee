import assert from "node:assert/strict";
import { test } from "node:test";
import { helpText, versionText } from "./help.ts";
import { textFor } from "./texts.ts";

test("textFor: --help and --version return their text, and --compat selects the version", () => {
  assert.equal(textFor(["--help"]), helpText());
  assert.equal(textFor(["--version"]), versionText(7));
  assert.equal(textFor(["--version=1"]), versionText(7));
  assert.equal(textFor(["--version", "--compat", "3.4"]), versionText(4));
});

test("textFor: a server start or an invalid command line → undefined", () => {
  assert.equal(textFor([]), undefined);
  assert.equal(textFor(["--name", "a"]), undefined);
  assert.equal(textFor(["--no-such-flag"]), undefined);
});
