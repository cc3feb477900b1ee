/** Converts the headers of an HTTP request to gRPC metadata. */
import type { CallOrigin } from "#grpc";
import type { HttpRequest } from "#io";

const METADATA_PREFIX = "grpc-metadata-";

export function metadataOf(request: HttpRequest): CallOrigin["metadata"] {
  const { headers } = request;
  // This header marks gateway calls, which are never authenticated by a client certificate.
  const metadata = [{ name: "grpcgateway-accept", value: headers["accept"] ?? "*/*" }];
  const token =
    headers["authorization"] ?? (request.isWebSocket ? browserToken(request) : undefined);
  if (token !== undefined) metadata.push({ name: "authorization", value: token });
  for (const name in headers) {
    if (!name.startsWith(METADATA_PREFIX)) continue;
    metadata.push({ name: name.slice(METADATA_PREFIX.length), value: headers[name] as string });
  }
  return metadata;
}

/**
 * Reads a WebSocket's auth token from its subprotocol or a cookie. Browsers cannot set an
 * Authorization header on a WebSocket.
 */
function browserToken({ headers }: HttpRequest): string | undefined {
  return (
    /^Bearer, *(\S+)$/.exec(headers["sec-websocket-protocol"] ?? "")?.[1] ??
    /(?:^|; *)token=([^;]+)/.exec(headers["cookie"] ?? "")?.[1]
  );
}
