/** Checks the values of a guard's keys against its conditions, and detects changes in them. */
import { exactNumberText, parseExactJson } from "#base";
import { isSameField, isSameText } from "./comparison.ts";
import { type Denial, deny, type GuardCondition, type GuardValues } from "./types.ts";

const SHOWN_LENGTH_MAX = 80;

interface Guarded {
  readonly key: string;
  readonly isPrefix: boolean;
  readonly conditions: readonly GuardCondition[];
}

export function coversKey(guarded: Omit<Guarded, "conditions">, key: string): boolean {
  return guarded.isPrefix ? key.startsWith(guarded.key) : key === guarded.key;
}

/** Throws TypeError for a condition that could never be evaluated. */
export function validateConditions(guarded: Guarded): void {
  for (const { key = guarded.key, equals, notEquals } of guarded.conditions) {
    if (
      typeof (equals ?? notEquals) !== "string" ||
      (equals !== undefined && notEquals !== undefined)
    ) {
      throw new TypeError("a condition needs a string in exactly one of equals and notEquals");
    }
    if (!coversKey(guarded, key)) {
      throw new TypeError(`a condition names the key ${shown(key)}, which is not guarded`);
    }
  }
}

/** Checks the guarded values, and returns the first reason why work must not run, if any. */
export function checkValues(guarded: Guarded, values: GuardValues): Denial | undefined {
  if (values.size === 0 && guarded.isPrefix) {
    return deny("key-missing", `no key starts with ${shown(guarded.key)}`);
  }
  if (values.size === 0) return missing(guarded.key);
  for (const condition of guarded.conditions) {
    const key = condition.key ?? guarded.key;
    const value = values.get(key);
    if (value === undefined) return missing(key);
    try {
      const denial = check(condition, key, value.toString());
      if (denial !== undefined) return denial;
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      return deny("condition-false", `key ${shown(key)} is nested too deeply to be compared`);
    }
  }
  return undefined;
}

export function sameValues(a: GuardValues, b: GuardValues): boolean {
  if (a === b) return true;
  return a.size === b.size && [...a].every(([key, value]) => b.get(key)?.equals(value) === true);
}

function missing(key: string): Denial {
  return deny("key-missing", `key ${shown(key)} does not exist`);
}

function check(condition: GuardCondition, key: string, value: string): Denial | undefined {
  const { field = "", equals, notEquals } = condition;
  const text = equals ?? notEquals ?? "";
  let actual = value;
  let isSame: boolean;
  if (field === "") isSame = isSameText(value, text);
  else {
    const json = parseExactJson(value);
    if (json === undefined) return deny("condition-false", `key ${shown(key)} is not valid JSON`);
    const found = field.split(".").reduce(member, json);
    if (found === undefined) {
      return deny("condition-false", `key ${shown(key)} has no field ${shown(field)}`);
    }
    actual = typeof found === "string" ? found : JSON.stringify(found);
    isSame = isSameField(found, text);
  }
  if (isSame === (equals !== undefined)) return undefined;
  const subject = `${field === "" ? "" : `field ${shown(field)} of `}key ${shown(key)}`;
  const wanted = equals === undefined ? "which is excluded" : `not ${shown(equals)}`;
  return deny("condition-false", `${subject} is ${shown(actual)}, ${wanted}`);
}

function member(parent: unknown, name: string): unknown {
  if (typeof parent !== "object" || parent === null) return undefined;
  if (exactNumberText(parent) !== undefined) return undefined;
  return Object.hasOwn(parent, name) ? (parent as Record<string, unknown>)[name] : undefined;
}

function shown(text: string): string {
  const isLong = text.length > SHOWN_LENGTH_MAX;
  return JSON.stringify(isLong ? `${text.slice(0, SHOWN_LENGTH_MAX)}...` : text);
}
