/** ctl's second entry point: how it lists keys, decodes values and reads status pages. */
export { careRows } from "./commands/care-log.ts";
export { httpGet } from "./http-get.ts";
export { endOf, type KeyReader, Level } from "./keys/level.ts";
export { hexDump, readableText } from "./pretty/bytes.ts";
export { prettyJson } from "./pretty/json.ts";
export { plain } from "./pretty/paint.ts";
export { kubernetesObject, prettyProtobuf } from "./pretty/protobuf.ts";
