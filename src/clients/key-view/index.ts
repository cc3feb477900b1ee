/** Lists keys as directories and decodes values for display, for ctl and the console. */
export { hexDump, readableText } from "./bytes.ts";
export { prettyJson } from "./json.ts";
export {
  endOf,
  type KeyReader,
  keyReaderOf,
  Level,
  type LevelEntry,
  shown,
  startsWith,
} from "./level.ts";
export { kubernetesKind, prettyKubernetes } from "./kubernetes/value.ts";
export { plain } from "./paint.ts";
export { prettyRange, prettyValue } from "./pretty.ts";
export { prettyProtobuf } from "./protobuf.ts";
