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

test("withoutPrivateNames: a method that would expose the members of `this` → an error", () => {
  const method = (body: string) => () => withoutPrivateNames(`class A { #x; a(o) { ${body}; } }`);
  for (const body of [
    "return { ...this }",
    "for (const name in this) o(name)",
    "JSON.stringify(this)",
    "Object.assign(o, this)",
    "o.port.postMessage(this)",
    "structuredClone(this)",
  ]) {
    assert.throws(method(body), /would include its private members/, body);
  }
  assert.throws(method("this.$x = 1"), /rename \$x/);
  assert.doesNotThrow(method("Object.assign(this, o); o.keys(this); return [...this]"));
});
