/** Compares a guarded value, or a field of its JSON, with the text of a condition. */
import { exactNumberText, parseExactJson } from "#base";

/**
 * Whether the whole value is `wanted`. Either may be quoted as a JSON string, and the value may end
 * with the line break that `echo` and editors add.
 */
export function isSameText(value: string, wanted: string): boolean {
  const forms = [value, value.replace(/\r?\n$/, "")];
  return forms.some((form) => unquoted(form) === unquoted(wanted));
}

/** Whether `field`, from `parseExactJson`, is `wanted`. Numbers are compared without rounding. */
export function isSameField(field: unknown, wanted: string): boolean {
  const text = unquoted(wanted);
  if (typeof field === "string") return field === wanted || field === text;
  const other = parseExactJson(text);
  const written = other === undefined ? canonicalNumber(text) : canonical(other);
  return canonical(field) === written;
}

function unquoted(text: string): string {
  const json = text.startsWith('"') ? parseExactJson(text) : undefined;
  return typeof json === "string" ? json : text;
}

/** One text for all spellings of a JSON value, whatever the order of its names. */
function canonical(json: unknown): string | undefined {
  const number = exactNumberText(json);
  if (number !== undefined) return canonicalNumber(number);
  if (typeof json !== "object" || json === null) return JSON.stringify(json);
  if (Array.isArray(json)) return `[${json.map(canonical).join()}]`;
  const rows = Object.entries(json).map(
    ([name, one]) => `${JSON.stringify(name)}:${canonical(one)}`,
  );
  return `{${rows.sort().join()}}`;
}

/** A decimal number as its significant digits and an exponent. Undefined for any other text. */
function canonicalNumber(text: string): string | undefined {
  const [, sign, whole, fraction = "", exponent = "0"] =
    /^(?:\+|(-))?(?=\.?\d)(\d*)(?:\.(\d*))?(?:e([-+]?\d+))?$/i.exec(text) ?? [];
  if (whole === undefined) return undefined;
  const digits = (whole + fraction).replace(/^0+/, "");
  let length = digits.length;
  while (digits[length - 1] === "0") length -= 1;
  if (length === 0) return "0";
  const scale = BigInt(exponent) + BigInt(digits.length - length - fraction.length);
  return `${sign ?? ""}${digits.slice(0, length)}e${scale}`;
}
