export { array, literal, object, record, type Type as Schema, union } from "@badrap/valita";
export {
  boolean,
  count,
  hexId,
  type Infer,
  matches,
  number,
  oneOf,
  parseAs,
  string,
  unknown,
} from "./schema.ts";
