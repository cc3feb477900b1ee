/** The gRPC metadata that an HTTP request stands for. */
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

/** Browsers cannot set headers on a WebSocket: the token comes as a subprotocol or a cookie. */
function browserToken({ headers }: HttpRequest): string | undefined {
  return (
    /^Bearer, *(\S+)$/.exec(headers["sec-websocket-protocol"] ?? "")?.[1] ??
    /(?:^|; *)token=([^;]+)/.exec(headers["cookie"] ?? "")?.[1]
  );
}
