/**
 * The protobuf schemas of Kubernetes' built-in kinds, parsed from schema-table.ts on first use.
 *
 * That file has two strings of words separated by white space. In KINDS, each word maps a kind to
 * its message: `apps/v1/Deployment:Message`. In MESSAGES, a message's name is followed by its
 * fields as `number:name:type`. A type may end in `[]` for a list, `{}` for a map, or `?` if JSON
 * omits its zero value.
 */
import { KINDS, MESSAGES } from "./schema-table.ts";

export interface FieldSchema {
  /**
   * The JSON name. "" for an inlined struct; "=" for a list that replaces its wrapper message in
   * JSON.
   */
  readonly name: string;
  /** The name of a message, or one of the lower-case types that decode.ts knows. */
  readonly type: string;
  readonly form: "" | "[]" | "{}" | "?";
}

export type MessageSchema = ReadonlyMap<number, FieldSchema>;

let messages: Map<string, MessageSchema> | undefined;

/** The schema of a message type, or undefined if `type` is not a message. */
export function messageSchema(type: string): MessageSchema | undefined {
  messages ??= parseMessages();
  return messages.get(type);
}

/**
 * The schema of a kind; undefined if it is not built into Kubernetes or is newer than the table.
 */
export function kindSchema(apiVersion: string, kind: string): MessageSchema | undefined {
  const prefix = `${apiVersion}/${kind}:`;
  const row = KINDS.split(/\s/).find((word) => word.startsWith(prefix));
  return row === undefined ? undefined : messageSchema(row.slice(prefix.length));
}

function parseMessages(): Map<string, MessageSchema> {
  const parsed = new Map<string, MessageSchema>();
  let fields = new Map<number, FieldSchema>();
  for (const word of MESSAGES.trim().split(/\s/)) {
    const [, number, name = "", type = "", form] = /^(\d+):(.*):(\w+)(.*)$/.exec(word) ?? [];
    if (number === undefined) {
      fields = new Map();
      parsed.set(word, fields);
    } else {
      fields.set(Number(number), { name, type, form: form as FieldSchema["form"] });
    }
  }
  return parsed;
}
