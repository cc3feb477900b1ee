/** Authenticates callers of the v2 API. It has no users of its own, and uses the v3 API's. */
import { ANONYMOUS, type Caller, parseBasicAuth } from "#auth";
import { EtcdError, errors } from "#errors";
import type { HttpRequest } from "#io";
import type { MemberAuth } from "#member";
import { requesterOf } from "#scheduler";

const DENIALS: ReadonlySet<EtcdError> = new Set([
  errors.AuthFailed,
  errors.NoPasswordUser,
  errors.PermissionDenied,
  errors.UserEmpty,
  errors.UserNotFound,
]);

/** Whether the error means "insufficient credentials" rather than a failure of the server. */
export function isDenial(error: EtcdError): boolean {
  return DENIALS.has(error);
}

export class V2Access {
  readonly #auth: MemberAuth;
  readonly #trustsCertificates: boolean;

  constructor(auth: MemberAuth, trustsCertificates: boolean) {
    this.#auth = auth;
    this.#trustsCertificates = trustsCertificates;
  }

  /**
   * Returns the authenticated caller, or `ANONYMOUS` if the request has no credentials or
   * authentication is off.
   */
  async callerOf({ headers, peer }: HttpRequest): Promise<Caller | EtcdError> {
    const { isEnabled, revision } = this.#auth.store;
    if (!isEnabled) return ANONYMOUS;
    const header = headers["authorization"];
    if (header === undefined) {
      const username = this.#trustsCertificates ? peer.certificateCommonName : undefined;
      return username === undefined ? ANONYMOUS : { username, authRevision: revision };
    }
    const credentials = parseBasicAuth(header);
    if (credentials === undefined) return errors.AuthFailed;
    try {
      return await this.#auth.checkPassword(...credentials, () => false, requesterOf(peer));
    } catch (error) {
      if (error instanceof EtcdError) return error;
      throw error;
    }
  }
}
