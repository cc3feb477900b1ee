/** The parsed headers or trailers of a response, cached per distinct header block. */
import { Code } from "#errors";
import type { HeaderBlock } from "#http2";
import { codeOfHttpStatus, decodeStatusMessage } from "./status.ts";

export class ResponseHead {
  /** The status code in the grpc-status header; undefined if there is no such header. */
  readonly code: Code | undefined;
  readonly message: string;
  readonly encoding: string;
  /** Why this is not a valid gRPC response, or undefined if it is valid. */
  readonly fault: { readonly code: Code; readonly message: string } | undefined;

  constructor(block: HeaderBlock, isTrailers: boolean) {
    let contentType = "";
    let status: string | undefined;
    let message = "";
    let encoding = "";
    for (const { name, value } of block.fields) {
      if (name === "grpc-status") status = value;
      else if (name === "grpc-message") message = decodeStatusMessage(value);
      else if (name === "content-type") contentType = value;
      else if (name === "grpc-encoding") encoding = value;
    }
    this.code = status === undefined ? undefined : codeOf(status);
    this.message = message;
    this.encoding = encoding;
    if (isTrailers || this.code !== undefined) {
      this.fault = undefined;
    } else if (block.status !== 200) {
      const text = `unexpected HTTP status code received from server: ${block.status}`;
      this.fault = { code: codeOfHttpStatus(block.status), message: text };
    } else if (!contentType.startsWith("application/grpc")) {
      const text = `unexpected content-type ${JSON.stringify(contentType)}`;
      this.fault = { code: Code.UNKNOWN, message: text };
    }
  }
}

/**
 * Parses grpc-status. An unrecognized value becomes UNKNOWN, as the gRPC specification requires.
 */
function codeOf(status: string): Code {
  const code = /^[0-9]{1,2}$/.test(status) ? Number(status) : Code.UNKNOWN;
  return code <= Code.UNAUTHENTICATED ? (code as Code) : Code.UNKNOWN;
}
