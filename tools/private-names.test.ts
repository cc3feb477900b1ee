import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";

const { withoutPrivateNames } = await import(new URL("./private-names.mjs", import.meta.url).href);

test("withoutPrivateNames: a subclass keeps its own members, and strings stay", () => {
  const code = withoutPrivateNames(`
    class A { #x = "é#x"; get #y() { return this.#x; } a() { return this?.#y; } }
    class B extends A { #x = 2; #y() { return this.#x; } b() { return this.#y(); } }
    new B().a() + new B().b();`);
  assert.equal(code.split("#").length, 2);
  assert.equal(runInNewContext(code), "é#x2");
});

test("withoutPrivateNames: a brand check or a member that could collide → an error", () => {
  assert.throws(() => withoutPrivateNames("class A { #x; a(o) { return #x in o; } }"), /#x in/);
  assert.throws(() => withoutPrivateNames("class A { #x; $x; }"), /rename \$x/);
});
