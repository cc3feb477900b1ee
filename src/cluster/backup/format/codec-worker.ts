/** The worker thread that encodes and decodes backup files for codec-client.ts. */
import { type ServedCall, serveCalls } from "#thread";
import { type DecodeOptions, type EncodeOptions, inlineCodec } from "./codec.ts";

const methods = {
  encode: (options: EncodeOptions, call: ServedCall) =>
    call.sendChunks(inlineCodec.encode(call.receive(), options), false),
  decode: (options: DecodeOptions, call: ServedCall) =>
    call.sendChunks(inlineCodec.decode(call.receive(), options), false),
};
export type CodecMethods = typeof methods;
serveCalls(methods);
