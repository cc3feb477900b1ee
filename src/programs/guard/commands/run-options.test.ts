import assert from "node:assert/strict";
import { test } from "node:test";
import { Flags, parseFlags } from "#cli";
import { RUN_FLAGS, runOptionsOf } from "./run-options.ts";
import { SHARED_FLAGS } from "./shared.ts";

function read(line: string) {
  const flags = new Flags([...RUN_FLAGS, ...SHARED_FLAGS]);
  parseFlags(line.split(" "), flags);
  return runOptionsOf(flags, "app", 1);
}

test("guard run: a second key, value or lock is refused, since one would go unguarded", () => {
  for (const name of ["key", "equals", "lock"]) {
    assert.throws(() => read(`--${name}=a --${name}=b`), /already set to "a"/, name);
  }
  assert.equal(read("--key=a --key=a").key, "a");
});

test("guard run: the user's options override those of the systemd unit before them", () => {
  const { name, restart } = read("--name=h/i --restart=on-fresh --key=k --name=n --restart=always");
  assert.deepEqual({ name, restart }, { name: "n", restart: "always" });
});

test("guard run: durations take days", () => {
  assert.equal(read("--key=k --start-timeout=1d").startTimeoutMs, 86_400_000);
});

test("guard run: a condition that could only be misread → refused", () => {
  const conditionsOf = (text: string) => {
    const flags = new Flags([...RUN_FLAGS, ...SHARED_FLAGS]);
    parseFlags(["--key=k", "--require", text], flags);
    return runOptionsOf(flags, "app", 1).conditions;
  };
  const joined = ["a!=b && c!=d", 'a!="b" || c!="d"', "a!=b&&a!=c", "a!=b||c", "a!=b,a!=c"];
  for (const text of ["a!==b", "a!='b'", 'a!="b', "a!=“b”", "a!=‘b’", "a!=„b“", ...joined])
    assert.throws(() => conditionsOf(text), /expected one == or !=/, text);
  assert.deepEqual(conditionsOf(' a != "b && c" '), [{ field: "a", notEquals: '"b && c"' }]);
  assert.deepEqual(conditionsOf("a==Yg=="), [{ field: "a", equals: "Yg==" }]);
});
