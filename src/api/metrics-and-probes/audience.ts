/** Identifies the caller of an endpoint whose content depends on the caller's privileges. */
import { type Caller, parseBasicAuth } from "#auth";
import { EtcdError, errors } from "#errors";
import { type HttpRequest, type HttpResponse, plainResponse } from "#io";
import type { MemberAuth } from "#member";
import { requesterOf } from "#scheduler";

/** The caller's privilege level. While authentication is off, every caller counts as root. */
export type Audience = "stranger" | "user" | "root";

/**
 * Authenticates by password, token or client certificate. Passwords are checked locally, so that
 * the health endpoints also work without a leader. Rejects with an EtcdError.
 */
export async function audienceOf(
  auth: MemberAuth,
  request: HttpRequest,
  trustsCertificates: boolean,
): Promise<Audience> {
  if (!auth.store.isEnabled) return "root";
  const header = request.headers["authorization"];
  const certified = trustsCertificates ? request.peer.certificateCommonName : undefined;
  const name = header === undefined ? certified : (await callerOf(auth, request, header)).username;
  if (name === undefined) return "stranger";
  return auth.store.isRoot(name) ? "root" : "user";
}

/** The 401 or 403 response for a caller who is not root, or undefined for root. */
export function refusalUnlessRoot(audience: Audience): HttpResponse | undefined {
  if (audience === "root") return undefined;
  const status = audience === "stranger" ? 401 : 403;
  const refused = plainResponse(status, "permission denied: this page needs the role root\n");
  return { ...refused, headers: { ...refused.headers, "www-authenticate": "Bearer" } };
}

async function callerOf(auth: MemberAuth, request: HttpRequest, header: string): Promise<Caller> {
  const credentials = parseBasicAuth(header);
  if (credentials !== undefined) {
    let isGone = false;
    request.onGone(() => void (isGone = true));
    return auth.checkPassword(...credentials, () => isGone, requesterOf(request.peer));
  }
  const token = header.replace(/^Bearer /, "");
  await auth.prepare(token, requesterOf(request.peer));
  const caller = auth.callerOf(token, request.peer.address);
  if (caller instanceof EtcdError) throw errors.InvalidAuthToken;
  return caller;
}
