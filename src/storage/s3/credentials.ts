/**
 * Looks for AWS credentials in the same places and order as the AWS SDKs, and renews them before
 * they expire.
 */
import { errorText } from "#base";
import type { Clock, Logger } from "#io";
import {
  assumeRoleWithWebIdentity,
  containerUrl,
  type Credentials,
  fromContainer,
  fromInstanceMetadata,
  instanceMetadataUrl,
  type ServiceAccess,
} from "./credential-services.ts";
import { Failure } from "./failure.ts";
import { type Env, readProfile, variable } from "./settings.ts";

/** How often keys without an expiry are read again, and a failed renewal is repeated. */
const RECHECK_MS = 10_000;
const RENEW_BEFORE_MS = 5 * 60_000;
/** Profile settings that are rejected, because ignoring them would use the wrong identity. */
const UNSUPPORTED = ["role_arn", "credential_process", "sso_session", "sso_start_url"];

export interface CredentialSources {
  readonly env: Env;
  readonly access: ServiceAccess;
  readonly stsEndpoint: URL;
  readonly allowsInstanceMetadata: boolean;
  /**
   * The flag that enables instance metadata. Suggested in the error if there are no credentials.
   */
  readonly instanceMetadataFlag: string | undefined;
}

export async function findCredentials(sources: CredentialSources): Promise<Credentials> {
  const { env, access } = sources;
  const fromEnv = await fromSettings(sources, "the environment", (key) =>
    variable(env, variableFor(key)),
  );
  if (fromEnv !== undefined) return fromEnv;

  const { name, values, files } = await readProfile(env);
  const source = `profile "${name}"`;
  const unsupported = UNSUPPORTED.find((key) => values.has(key));
  if (unsupported !== undefined && !values.has("web_identity_token_file")) {
    throw new Failure(
      `${source} uses ${unsupported}, which is not supported; use access keys or a ` +
        `web identity token, or run: eval "$(aws configure export-credentials --format env)"`,
    );
  }
  const fromProfile = await fromSettings(sources, source, (key) => values.get(key));
  if (fromProfile !== undefined) return fromProfile;

  const container = containerUrl(env);
  if (container !== undefined) return fromContainer(access, container, env);

  const isDisabled = variable(env, "AWS_EC2_METADATA_DISABLED")?.toLowerCase() === "true";
  if (sources.allowsInstanceMetadata && !isDisabled) {
    return fromInstanceMetadata(access, instanceMetadataUrl(env));
  }
  const toAllow = isDisabled ? "unset AWS_EC2_METADATA_DISABLED" : sources.instanceMetadataFlag;
  const hint = toAllow === undefined ? "" : `; for an EC2 instance's role: ${toAllow}`;
  throw new Failure(
    "no credentials found; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, " +
      `or put keys for ${source} in ${files}${hint}`,
    { code: "EACCES" },
  );
}

function variableFor(key: string): string {
  return `AWS_${key.replace(/^aws_/, "").toUpperCase()}`;
}

/** Gets credentials from the access keys or web identity in the environment or in a profile. */
async function fromSettings(
  { access, stsEndpoint }: CredentialSources,
  source: string,
  get: (key: string) => string | undefined,
): Promise<Credentials | undefined> {
  const required = (key: string): string => {
    const value = get(key);
    const name = source === "the environment" ? variableFor(key) : key;
    if (value === undefined) throw new Failure(`${name} is missing in ${source}; set it too`);
    if (key === "web_identity_token_file" || /^[ -~]+$/.test(value)) return value;
    throw new Failure(`${name} in ${source} is not one line of ASCII text; copy it again`);
  };
  if ((get("aws_access_key_id") ?? get("aws_secret_access_key")) !== undefined) {
    return {
      accessKeyId: required("aws_access_key_id"),
      secretAccessKey: required("aws_secret_access_key"),
      sessionToken: get("aws_session_token") === undefined ? "" : required("aws_session_token"),
      source,
      lifetimeMs: Infinity,
    };
  }
  if (get("web_identity_token_file") === undefined) return undefined;
  return assumeRoleWithWebIdentity(access, stsEndpoint, {
    tokenPath: required("web_identity_token_file"),
    roleArn: required("role_arn"),
    sessionName: get("role_session_name") ?? "holdfast",
  });
}

interface Cached {
  readonly credentials: Credentials;
  /** When to renew the credentials, and when they expire, on the monotonic clock. */
  renewAtMs: number;
  readonly expiresAtMs: number;
}

export class CredentialCache {
  readonly #find: () => Promise<Credentials>;
  readonly #clock: Clock;
  readonly #log: Logger | undefined;
  #cached: Cached | undefined;
  #renewal: Promise<Credentials> | undefined;

  constructor(find: () => Promise<Credentials>, clock: Clock, log: Logger | undefined) {
    this.#find = find;
    this.#clock = clock;
    this.#log = log;
  }

  /**
   * Returns the credentials, renewing them when due. Concurrent callers share one renewal, and wait
   * for it only if there are no valid credentials.
   */
  async get(): Promise<Credentials> {
    const cached = this.#cached;
    const nowMs = this.#clock.monotonicMs();
    if (cached === undefined || nowMs >= cached.expiresAtMs) return this.#renew();
    if (nowMs >= cached.renewAtMs && this.#renewal === undefined) {
      cached.renewAtMs = nowMs + RECHECK_MS;
      this.#renew().catch((error: unknown) => {
        if (error instanceof Failure && error.traits.code === "ECANCELED") return;
        const fields = { error: errorText(error) };
        this.#log?.warn("cannot renew S3 credentials; using the current ones", fields);
      });
    }
    return cached.credentials;
  }

  /**
   * Call when the service rejects credentials. Returns whether different ones are now available.
   */
  async replace(rejected: Credentials): Promise<boolean> {
    if (this.#cached?.credentials === rejected) this.#cached = undefined;
    const { accessKeyId, secretAccessKey, sessionToken } = await this.get();
    return (
      accessKeyId !== rejected.accessKeyId ||
      secretAccessKey !== rejected.secretAccessKey ||
      sessionToken !== rejected.sessionToken
    );
  }

  #renew(): Promise<Credentials> {
    this.#renewal ??= this.#fetch().finally(() => (this.#renewal = undefined));
    return this.#renewal;
  }

  async #fetch(): Promise<Credentials> {
    const startMs = this.#clock.monotonicMs();
    const credentials = await this.#find();
    // Treat already expired credentials as having no expiry. During an outage, instance metadata
    // serves expired credentials that AWS still accepts.
    const lifetimeMs = credentials.lifetimeMs > 0 ? credentials.lifetimeMs : Infinity;
    const usableMs = Math.max(lifetimeMs - RENEW_BEFORE_MS, lifetimeMs / 2);
    const renewAtMs = startMs + (lifetimeMs === Infinity ? RECHECK_MS : usableMs);
    this.#cached = { credentials, renewAtMs, expiresAtMs: startMs + lifetimeMs };
    return credentials;
  }
}
