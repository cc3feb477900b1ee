import assert from "node:assert/strict";
import { dirname } from "node:path";
import { test } from "node:test";
import { mistypedPath, parentOf } from "./path.ts";

test("parentOf: agrees with node:path, also with trailing slashes", () => {
  for (const path of ["a", "a/", "/a", "/a/b//", "a/b/c"])
    assert.equal(parentOf(path), dirname(path));
});

test("mistypedPath: quotes, blanks, variables and anything like a URL → the cause", () => {
  const causes: [RegExp, string[]][] = [
    [/quote/, ['"s3://b/p"', "'s3://b'", '"/var/backups"', "“s3://b”", '\\"s3://b\\"']],
    [/space/, [" s3://b", "\t/var/backups", "\ufeffs3://b", "\u00a0/b"]],
    [/expanded/, ["$BUCKET/p", "$(BUCKET)", "~/backups"]],
    [/URL/, ["gs:/b", "s3//b", "s3;//b", "s3:\\\\b", "=s3://b", "nas:/export", "me@nas:/b"]],
    [/URL/, ["arn:aws:s3:::b", "b.s3.amazonaws.com/p", "HTTPS://h/b", "gs:b"]],
  ];
  for (const [cause, texts] of causes) {
    for (const text of texts) assert.match(mistypedPath(text) ?? "accepted", cause, text);
  }
});

test("mistypedPath: ordinary paths, and odd ones that begin with / or ./, are accepted", () => {
  for (const text of [
    "",
    "-",
    "b",
    "s3/b",
    "my b/c",
    "at-10:30",
    '/"a"',
    './"s3:/b/p"',
    "../a:/b",
  ]) {
    assert.equal(mistypedPath(text), undefined, text);
  }
});
