/**
 * Turns private class members (`#name`) into ordinary properties (`$name`), for the program bundle.
 *
 * V8 accesses a private member by key. Below TurboFan that is a call of an inline cache for each
 * store, initialization and method call: a tenth of a write's CPU time. Lines stay where they are.
 *
 * The properties become enumerable, so instances must not be spread or serialized.
 */
import { parseAst } from "rollup/parseAst";

/** Functions that treat an ordinary property of their argument differently from a private one. */
const SEES_PROPERTIES = new Set([
  ...["keys", "values", "entries", "freeze", "seal"].map((name) => `Object.${name}`),
  "JSON.stringify",
  "structuredClone",
  "postMessage",
]);

/** Returns `code` without private names. Throws where a property would behave differently. */
export function withoutPrivateNames(code) {
  const edits = [];
  collect(parseAst(code), new Map(), edits);
  edits.sort((a, b) => a.start - b.start);
  const parts = edits.map(({ start, text }, at) => code.slice(edits[at - 1]?.end, start) + text);
  return parts.join("") + code.slice(edits.at(-1)?.end);
}

/** `names` maps the private names that are in scope to their properties. */
function collect(node, names, edits) {
  if (node.type === "PrivateIdentifier") {
    edits.push({ start: node.start, end: node.end, text: names.get(node.name) });
    return;
  }
  if (node.type === "BinaryExpression" && node.left.type === "PrivateIdentifier") {
    throw new Error(`"#${node.left.name} in" cannot be bundled; use instanceof`);
  }
  if (names.size > 0 && exposesThis(node)) {
    throw new Error("copying, listing or freezing `this` would include its private members");
  }
  if (node.type === "MemberExpression" && !node.computed && node.property.name.startsWith("$")) {
    throw new Error(`rename ${node.property.name}: "$" marks private names`);
  }
  const isClass = node.type === "ClassDeclaration" || node.type === "ClassExpression";
  const inScope = isClass ? new Map([...names, ...namesOf(node)]) : names;
  for (const child of Object.values(node).flat()) {
    if (typeof child?.type === "string") collect(child, inScope, edits);
  }
}

function exposesThis(node) {
  const isThis = (one) => one?.type === "ThisExpression";
  if (node.type === "ForInStatement") return isThis(node.right);
  if (node.type === "ObjectExpression") return node.properties.some((one) => isThis(one.argument));
  if (node.type !== "CallExpression") return false;
  const { name, object, property } = node.callee;
  const called = [name, property?.name, `${object?.name}.${property?.name}`];
  if (called.includes("Object.assign")) return node.arguments.slice(1).some(isThis);
  return isThis(node.arguments[0]) && called.some((one) => SEES_PROPERTIES.has(one));
}

/** A subclass adds its name, because its base class may have the same private names. */
function namesOf({ id, superClass, body, start }) {
  const suffix = superClass ? `$${id?.name ?? start}` : "";
  return body.body.flatMap(({ key }) => {
    if (key?.type === "PrivateIdentifier") return [[key.name, `$${key.name}${suffix}`]];
    if (key?.name?.startsWith("$")) throw new Error(`rename ${key.name}: "$" marks private names`);
    return [];
  });
}
