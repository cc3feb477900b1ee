/** Classifies S3 errors: decides whether to retry, and adds a remedy for the operator. */

export interface FailureTraits {
  /** "ENOENT", "EACCES" or "ECANCELED". The default is "EIO". */
  readonly code?: string;
  /** Whether the same request may succeed if it is retried. */
  readonly isTransient?: boolean;
  readonly isThrottled?: boolean;
  readonly retryAfterMs?: number;
  /** The `Code` of the service's error document. */
  readonly serviceCode?: string;
}

/**
 * A failed S3 operation. The message gives the cause and the remedy, and holds no secret. S3Store
 * prefixes it with the object's URL.
 */
export class Failure extends Error {
  override readonly name = "Failure";
  readonly traits: FailureTraits;

  constructor(message: string, traits: FailureTraits = {}) {
    super(message);
    this.traits = traits;
  }
}

export function isTransient(error: unknown): error is Failure {
  return error instanceof Failure && error.traits.isTransient === true;
}

export function hasServiceCode(error: unknown, serviceCode: string): boolean {
  return error instanceof Failure && error.traits.serviceCode === serviceCode;
}

/**
 * The error for a response that no S3 service would send. The request is retried, because a proxy
 * may have damaged the response.
 */
export function invalidResponse(problem: string): Failure {
  const remedy =
    "check that AWS_ENDPOINT_URL is the address of an S3 API, not of a web console, " +
    "and that no proxy answers with its own error page";
  return new Failure(`invalid response: ${problem}; ${remedy}`, { isTransient: true });
}

const QUOTED_CHARACTERS_MAX = 400;

/** Makes a server's text safe for one line of a log. Servers may echo parts of the request. */
export function sanitize(text: string, secrets: readonly (string | undefined)[]): string {
  let result = text;
  for (const secret of secrets) {
    if (!secret) continue;
    for (const form of [secret, encodeURIComponent(secret)]) {
      result = result.replaceAll(form, "[redacted]");
    }
  }
  return result
    .replaceAll(/[\s\p{Cc}]+/gu, " ")
    .slice(0, QUOTED_CHARACTERS_MAX)
    .replace(/[. ]+$/, "");
}

export function isTransientStatus(status: number): boolean {
  // 499 comes from nginx, for a request that was cut off.
  return [408, 429, 499].includes(status) || (status >= 500 && status !== 501 && status !== 507);
}

export interface ServiceError {
  readonly status: number;
  /** The code and message of the response's error document. Both are empty if it had none. */
  readonly code: string;
  readonly message: string;
  readonly retryAfter: string | undefined;
}

export interface RequestContext {
  /** The IAM action that the request needs, such as "s3:PutObject". */
  readonly permission: string;
  /** Whether the request is for the bucket itself instead of an object. */
  readonly isListing: boolean;
  readonly credentialSource: string;
  readonly origin: string;
}

const ENCRYPTION_VARIABLES = "AWS_S3_SSE or AWS_S3_SSE_KMS_KEY_ID";
const BAD_KEY = /^(InvalidAccessKeyId|SignatureDoesNotMatch|InvalidSecurity|Unauthorized)$/;
const BAD_TOKEN = /^(ExpiredToken|InvalidToken|InvalidTokenId|TokenRefreshRequired)$/;
const FULL = /QuotaExceeded|StorageFull|InsufficientCapacity/;
const LOCKED = /^(ObjectLocked|RetentionPolicyNotMet|ObjectUnderActiveHold)/;
const THROTTLED = /^(SlowDown|Throttl|RequestThrottled|TooManyRequests|RequestLimitExceeded)/;
/** Error codes that are retried whatever the status. The last three mean corruption in transit. */
const TRANSIENT =
  /^(InternalError|ServiceUnavailable|RequestTimeout|OperationAborted|IncompleteBody|BadDigest|XAmzContentSHA256Mismatch)$/;

export function rejectsCredentials(error: ServiceError): boolean {
  return BAD_KEY.test(error.code) || BAD_TOKEN.test(error.code) || error.status === 401;
}

export function explain(error: ServiceError, context: RequestContext): Failure {
  const { status, code, message } = error;
  const [remedy, traits] = classify(error, context);
  const cause = `HTTP ${status}${code && ` ${code}`}${message && ` (${message})`}`;
  const retryAfterMs = 1000 * (Number(error.retryAfter) || 0);
  return new Failure(`${cause}; ${remedy}`, { ...traits, retryAfterMs, serviceCode: code });
}

function classify(error: ServiceError, context: RequestContext): [string, FailureTraits] {
  const { status, code } = error;
  const { permission, credentialSource, origin } = context;
  // NoSuchKey for a listing means that the service read the bucket name in the path as a key.
  if (code === "NoSuchKey" && context.isListing) {
    return ["remove the bucket's name from the host or path of AWS_ENDPOINT_URL", {}];
  }
  // Only NoSuchKey proves that the object is missing. Any other 404 must not become ENOENT, which
  // callers would read as "there is no backup".
  if (code === "NoSuchKey") {
    return ["check the location, and the bucket's lifecycle rules", { code: "ENOENT" }];
  }
  if (code === "NoSuchBucket") return [`create the bucket at ${origin}, or correct its name`, {}];
  if (code === "NoSuchUpload") {
    return ["the upload was aborted; check that no other cluster uses this prefix", {}];
  }
  if (code === "InvalidObjectState") return ["restore the object from its archive tier first", {}];
  if (code === "RequestTimeTooSkewed") return ["set this host's clock", {}];
  if (status === 412) return ["the object was replaced while it was being read; try again", {}];
  if (FULL.test(code) || status === 507) return ["free space in the bucket or raise its quota", {}];
  if (LOCKED.test(code)) return ["wait until the object's retention ends", { code: "EACCES" }];
  if (rejectsCredentials(error)) {
    const what = BAD_TOKEN.test(code) ? "renew the session token" : "check the access key";
    let remedy = `${what} from ${credentialSource}, which ${origin} rejects`;
    if (BAD_KEY.test(code)) remedy += "; AWS_ENDPOINT_URL must be the service that issued the key";
    if (code === "SignatureDoesNotMatch") {
      remedy += ", and any reverse proxy must pass the Host header unchanged";
    }
    return [remedy, { code: "EACCES" }];
  }
  if (THROTTLED.test(code) || status === 429 || status === 503) {
    const remedy = `${origin} is overloaded or limits the request rate; try again later`;
    return [remedy, { isTransient: true, isThrottled: true }];
  }
  if (TRANSIENT.test(code) || isTransientStatus(status)) {
    return [`check the service at ${origin}, and try again`, { isTransient: true }];
  }
  const isWrite = permission === "s3:PutObject";
  if (status === 403) {
    const remedy = `allow ${permission} for the credentials from ${credentialSource}`;
    const hint = `; if the bucket's policy demands encryption, set ${ENCRYPTION_VARIABLES}`;
    return [isWrite ? remedy + hint : remedy, { code: "EACCES" }];
  }
  if (/kms|encrypt/i.test(`${code} ${error.message}`)) {
    return [isWrite ? `check ${ENCRYPTION_VARIABLES}` : "check the object's KMS key", {}];
  }
  return [`check AWS_ENDPOINT_URL and AWS_REGION (the request went to ${origin})`, {}];
}
