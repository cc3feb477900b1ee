/** Serves /v2/members and /v2/machines, with which v2 clients list and change the membership. */
import { EtcdError, errors } from "#errors";
import type { HttpRequest, HttpResponse } from "#io";
import {
  type ClusterMember,
  checkPeerUrls,
  type Member,
  type MembershipChange,
  type Waiter,
} from "#member";
import { isDenial, type V2Access } from "./access.ts";
import { jsonResponse, methodNotAllowed, textResponse } from "./render.ts";

export const MEMBERS_PATH = "/v2/members";
const METHODS = ["GET", "POST", "DELETE", "PUT"];
/** A larger body is rejected with status 400 before it is parsed. */
const BODY_BYTES_MAX = 64 * 1024;
const NO_CONTENT: HttpResponse = { status: 204, headers: {}, body: "" };

export function machines(member: Member, { method }: HttpRequest): HttpResponse {
  if (method !== "GET" && method !== "HEAD") return methodNotAllowed(["GET", "HEAD"]);
  const urls = member.members().flatMap(({ clientUrls }) => clientUrls);
  return textResponse(200, urls.sort().join(", "));
}

export async function members(
  member: Member,
  access: V2Access,
  request: HttpRequest,
): Promise<HttpResponse> {
  if (!METHODS.includes(request.method)) return methodNotAllowed(METHODS);
  // As in etcd, anyone may list the members: clients do so to find the cluster.
  if (request.method !== "GET") {
    // Check again after a ReadIndex round, since this member may lack the latest users and roles.
    const denial =
      (await denialOf(member, access, request)) ??
      (await caughtUp(member)) ??
      (await denialOf(member, access, request));
    if (denial !== undefined) return refusal(denial, "");
  }
  const response = await respond(member, request, request.path.slice(MEMBERS_PATH.length + 1));
  const headers = { ...response.headers, "X-Etcd-Cluster-Id": member.clusterId.toString(16) };
  return { ...response, headers };
}

async function denialOf(
  member: Member,
  access: V2Access,
  request: HttpRequest,
): Promise<EtcdError | undefined> {
  const caller = await access.callerOf(request);
  return caller instanceof EtcdError ? caller : member.auth.authorizer.checkRoot(caller);
}

function caughtUp(member: Member): Promise<EtcdError | undefined> {
  return new Promise((resolve) =>
    member.readIndex({ done: () => resolve(undefined), refused: resolve }),
  );
}

async function respond(member: Member, request: HttpRequest, name: string): Promise<HttpResponse> {
  if (request.method === "GET") return read(member, name);
  if (request.method === "POST") {
    const urls = peerUrlsOf(request);
    if (!Array.isArray(urls)) return urls;
    const added = await changed(request, (waiter) => member.cluster.add(urls, false, waiter));
    if (added instanceof EtcdError) return refusal(added, name);
    // The new member may already have been removed again.
    return added.member
      ? jsonResponse(201, memberJson(added.member))
      : refusal(errors.MemberNotFound, name);
  }
  if (name === "") return textResponse(405, "Method Not Allowed\n");
  if (!/^[0-9a-f]{1,16}$/i.test(name)) return refusal(errors.MemberNotFound, name);
  const id = BigInt(`0x${name}`);
  if (request.method === "DELETE") {
    if (member.isRemovedMember(id)) return message(410, `Member permanently removed: ${name}`);
    const removed = await changed(request, (waiter) => member.cluster.remove(id, waiter));
    return removed instanceof EtcdError ? refusal(removed, name) : NO_CONTENT;
  }
  const urls = peerUrlsOf(request);
  if (!Array.isArray(urls)) return urls;
  const updated = await changed(request, (waiter) => member.cluster.update(id, urls, waiter));
  return updated instanceof EtcdError ? refusal(updated, name) : NO_CONTENT;
}

function read(member: Member, name: string): HttpResponse {
  if (name === "") return jsonResponse(200, { members: member.members().map(memberJson) });
  if (name !== "leader") return message(404, "Not found");
  const leader = member.members().find(({ id }) => id === member.leader);
  return leader === undefined
    ? message(503, "During election")
    : jsonResponse(200, memberJson(leader));
}

function changed(
  call: HttpRequest,
  ask: (waiter: Waiter<MembershipChange>) => void,
): Promise<MembershipChange | EtcdError> {
  return new Promise((resolve) => ask({ call, done: resolve, refused: resolve }));
}

function peerUrlsOf({ headers, body }: HttpRequest): string[] | HttpResponse {
  const type = (headers["content-type"] ?? "").split(";")[0]?.trim().toLowerCase();
  if (type !== "application/json") {
    return message(415, `Bad Content-Type ${type}, accept application/json`);
  }
  if (body.length > BODY_BYTES_MAX) return message(400, `the body is over ${BODY_BYTES_MAX} bytes`);
  let urls: unknown;
  try {
    urls = (JSON.parse(body.toString()) as { peerURLs?: unknown } | null)?.peerURLs;
  } catch (error) {
    return message(400, (error as SyntaxError).message);
  }
  if (!Array.isArray(urls) || !urls.every((url) => typeof url === "string")) {
    return message(400, '"peerURLs" must be a list of URLs');
  }
  const invalid = checkPeerUrls(urls);
  return invalid === undefined ? urls : message(400, invalid.message);
}

function refusal(error: EtcdError, name: string): HttpResponse {
  if (isDenial(error)) return message(401, "Insufficient credentials");
  if (error === errors.MemberNotFound) return message(404, `No such member: ${name}`);
  if (error === errors.PeerURLExist) return message(409, "membership: peerURL exists");
  if (error === errors.MemberExist) return message(409, "membership: ID exists");
  return message(500, error.message);
}

function message(status: number, text: string): HttpResponse {
  return jsonResponse(status, { message: text });
}

function memberJson({ id, name, peerUrls, clientUrls }: ClusterMember): unknown {
  return { id: id.toString(16), name, peerURLs: peerUrls, clientURLs: clientUrls };
}
