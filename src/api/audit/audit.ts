/**
 * The audit hooks that the API layer calls while the audit log is on. They record denials, logins
 * and administrative calls when the call ends. Changes are recorded by change-recorder.ts when they
 * are applied.
 */
import { type Caller, parseBasicAuth } from "#auth";
import { type Key, MalformedError } from "#base";
import { Code, type EtcdError } from "#errors";
import { clip, type AuditLineFields, keyField } from "#feature";
import type { ServerCall, ServerStream } from "#grpc";
import { type HttpHandler, type HttpRequest, identityOfPeer, type PeerInfo } from "#io";
import type { ChangeObserver, Member } from "#member";
import { AuditLog, type AuditLogOptions } from "./audit-log.ts";
import { deniedKey, type MethodAudit } from "./call-fields.ts";
import { ChangeRecorder, type RecordedMember } from "./change-recorder.ts";
import { isDenial } from "./denials.ts";
import { clientFields } from "./fields.ts";

/** A request that fails with one of these codes may or may not have taken effect. */
const UNKNOWN: ReadonlySet<Code> = new Set([
  Code.CANCELLED,
  Code.DEADLINE_EXCEEDED,
  Code.UNAVAILABLE,
]);

/** The authenticated user of a call, if any. */
type UserOf = (call: ServerCall) => string | undefined;

interface Ended {
  readonly peer: PeerInfo;
  /** Set only if the user's credentials were verified. */
  readonly user: string | undefined;
  readonly result: "ok" | "denied" | "failed" | "unknown";
  readonly error: string;
}

export interface AuditedMember extends RecordedMember {
  readonly name: string;
  readonly auth: Pick<Member["auth"], "userOf"> & {
    readonly store: {
      readonly isEnabled: boolean;
      user(name: string): { readonly name: string } | undefined;
    };
  };
}

export class Audit {
  readonly log: AuditLog;
  readonly changes: ChangeObserver;
  readonly #member: AuditedMember;

  constructor(member: AuditedMember, options: Omit<AuditLogOptions, "memberName">) {
    this.log = new AuditLog({ ...options, memberName: member.name });
    this.changes = new ChangeRecorder(this.log, member);
    this.#member = member;
  }

  /** Adds the client's address to `caller`, so that the audit line of its proposal includes it. */
  attribute(caller: Caller, peer: PeerInfo): Caller {
    return { username: caller.username, authRevision: caller.authRevision, peer };
  }

  /**
   * Audits `call` when it ends. Must be called before anything can end `call`. `request` is
   * undefined for a bidirectional stream.
   */
  observeCall(
    call: ServerStream,
    method: MethodAudit,
    request: Buffer | undefined,
    userOf: UserOf,
  ): void {
    const isLogin = method.when === "login";
    const isAlways = isLogin || method.when === "always";
    // Resolve the user now, because the token may expire before a long call ends.
    const userAtStart = isAlways ? userOf(call) : undefined;
    call.onStatus = (code, error) => {
      const isDenied = code !== Code.OK && isDenial(error);
      if (!isAlways && !isDenied) return;
      // A composite method calls other methods, and the denied inner call is already recorded.
      if (code === Code.UNKNOWN && method.when === "composite") return;
      const failure = UNKNOWN.has(code) ? "unknown" : "failed";
      const result = code === Code.OK ? "ok" : isDenied ? "denied" : failure;
      const user = isLogin ? undefined : (userAtStart ?? userOf(call));
      this.#record({ peer: call.peer, user, result, error }, () => {
        const operation = method.operation ?? call.path.slice(call.path.lastIndexOf("/") + 1);
        const fields = request && fieldsOf(method, request);
        return { operation, ...fields, user: isLogin ? this.#known(fields?.["user"]) : clip(user) };
      });
    };
  }

  /** Records a denied watch. `observeCall` does not see it, because the stream stays open. */
  watchDenied(
    { peer, user }: Pick<Ended, "peer" | "user">,
    { key, rangeEnd }: { readonly key: Key; readonly rangeEnd: Key },
    error: EtcdError,
  ): void {
    this.#record({ peer, user, result: "denied", error: error.message }, () => ({
      operation: "Watch",
      keys: [deniedKey("watch", key, rangeEnd)],
    }));
  }

  v2Expired(key: Key, v2Index: number): void {
    const keys = [{ op: "delete", ...keyField("key", key) }];
    this.log.write({ internal: true, operation: "V2Expire", keys, v2Index, result: "ok" });
  }

  /** Records the denials of an HTTP API that is not built on gRPC, and v2 membership requests. */
  observeHttp(next: HttpHandler): HttpHandler {
    return async (request) => {
      const response = await next(request);
      const { status } = response;
      const isChange = request.path.startsWith("/v2/members") && request.method !== "GET";
      // In the v2 API, 403 is not a denial: it means "not a file" and the like.
      const isDenied = status === 401 || (status === 403 && !request.path.startsWith("/v2/"));
      const failure = isDenied ? "denied" : status < 500 ? "failed" : "unknown";
      if (isChange && status < 300) this.#recordHttp(request, "ok", "");
      else if (isChange || isDenied) this.#recordHttp(request, failure, `HTTP ${status}`);
      return response;
    };
  }

  /**
   * Records a failed v2 request if a quota denied it. `observeHttp` cannot tell that from the HTTP
   * status.
   */
  v2Failed(request: HttpRequest, { message }: EtcdError): void {
    if (isDenial(message)) this.#recordHttp(request, "denied", message);
  }

  /** Records an HTTP request. The query string is omitted, since it can contain a key's value. */
  #recordHttp(request: HttpRequest, result: Ended["result"], error: string): void {
    const { method, path, peer, headers } = request;
    const credentials = headers["authorization"] ?? "";
    const given = parseBasicAuth(credentials)?.[0];
    const hasToken = given === undefined && credentials !== "";
    const user = hasToken
      ? this.#member.auth.userOf(credentials.replace(/^Bearer /, ""))
      : undefined;
    this.#record({ peer, user, result, error }, () => ({
      user: this.#known(user ?? given),
      operation: "Http",
      method: clip(method),
      path: clip(path),
    }));
  }

  #record({ peer, user, result, error }: Ended, describe: () => AuditLineFields): void {
    const line = (): AuditLineFields => ({
      ...clientFields(user, peer),
      ...describe(),
      revision: this.#member.currentRevision,
      result,
      error: clip(error),
    });
    if (result === "ok") return void this.log.write(line());
    const isUser = user !== undefined || Boolean(peer.certificateCommonName);
    this.log.writeLimited({ name: user ?? identityOfPeer(peer), isUser }, line);
  }

  /**
   * Returns `name` only if such a user exists. Other names are not logged, because people sometimes
   * type their password into the name field.
   */
  #known(name: unknown): string | undefined {
    return typeof name === "string" ? clip(this.#member.auth.store.user(name)?.name) : undefined;
  }
}

function fieldsOf({ fields }: MethodAudit, request: Buffer): AuditLineFields | undefined {
  try {
    return fields?.(request);
  } catch (error) {
    // The request may be malformed, because a call can be denied before its request is decoded.
    if (error instanceof MalformedError) return { malformed: true };
    throw error;
  }
}
