export {
  Http2Connection,
  type Http2Events,
} from "./connection.ts";
export { ErrorCode } from "./error-code.ts";
export { HeaderBlock } from "./header-block.ts";
export { type HeaderList, PreparedHeaders } from "./hpack-encoder.ts";
export { HTTP2_LIMITS_DEFAULT, type Http2Limits } from "./limits.ts";
export type { Stream } from "./stream.ts";
