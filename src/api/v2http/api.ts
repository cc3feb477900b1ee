/** etcd's v2 HTTP API: routes requests below /v2/. */
import type { HttpRequest, HttpResponse } from "#io";
import { V2Access } from "./access.ts";
import { KEYS_PATH } from "./key-request.ts";
import { KeysApi } from "./keys.ts";
import { MEMBERS_PATH, machines, members } from "./members.ts";
import { jsonResponse, methodNotAllowed } from "./render.ts";
import { MemberStats, StoreStats, type V2Counts } from "./stats.ts";
import type { Forward, V2Options } from "./types.ts";
import { V2Writer } from "./writer.ts";

const NO_V2_USERS =
  "the v2 API has no users or roles of its own in Holdfast; those of the v3 API apply to it, so " +
  "use `etcdctl user`, `role` and `auth` with ETCDCTL_API=3";

export interface V2Api {
  /** Serves a v2 request. Returns undefined for other paths, or if the v2 API is off. */
  handle(request: HttpRequest, forward?: Forward): Promise<HttpResponse> | undefined;
  readonly counts: () => V2Counts;
  /** Ends waiting requests and stops expiring keys. */
  close(): void;
}

export function openV2Api(options: V2Options): V2Api {
  const writer = new V2Writer(options, true);
  const storeStats = new StoreStats();
  const { member } = options;
  const memberStats = new MemberStats(options);
  const access = new V2Access(member.auth, options.trustsCertificates);
  const keys = new KeysApi(options, writer, storeStats, access);
  const pages = new Map([
    ["/v2/stats/store", () => storeStats.response(keys.watcherCount)],
    ["/v2/auth/enable", () => jsonResponse(200, { enabled: member.auth.store.isEnabled })],
    ["/v2/stats/self", () => memberStats.self()],
    ["/v2/stats/leader", () => memberStats.leader()],
  ]);
  return {
    handle: (request, forward) => {
      const { path } = request;
      // Do not serve WebSocket requests: the response would never open, and its watcher would leak.
      if (request.isWebSocket) return undefined;
      if (isAtOrBelow(path, KEYS_PATH)) return keys.handle(request, forward);
      if (isAtOrBelow(path, MEMBERS_PATH)) return members(member, access, request);
      if (path === "/v2/machines") return Promise.resolve(machines(member, request));
      if (isAtOrBelow(path, "/v2/auth/users") || isAtOrBelow(path, "/v2/auth/roles")) {
        return Promise.resolve(jsonResponse(404, { message: NO_V2_USERS }));
      }
      const page = pages.get(path);
      return page && Promise.resolve(request.method === "GET" ? page() : methodNotAllowed(["GET"]));
    },
    counts: () => storeStats.counts(keys.watcherCount),
    close: () => {
      writer.close();
      keys.close();
      memberStats.close();
    },
  };
}

function isAtOrBelow(path: string, prefix: string): boolean {
  return path.startsWith(prefix) && (path.length === prefix.length || path[prefix.length] === "/");
}
