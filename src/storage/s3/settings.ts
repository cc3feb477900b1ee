/**
 * Reads the S3 client's settings, such as endpoints and region, from the `AWS_*` environment
 * variables. Falls back to the profile in `~/.aws/config` and `~/.aws/credentials`.
 */
import { userInfo } from "node:os";
import { userPem } from "#base";
import { Failure } from "./failure.ts";
import { readSettingsFile, readSharedFile, type Section, unreadable } from "./shared-files.ts";

export type Env = Readonly<Record<string, string | undefined>>;

const ATTEMPTS_DEFAULT = 6;
/** The domains for China and the European Sovereign Cloud, keyed by the region's first word. */
const PARTITION_DOMAINS = new Map<string | undefined, string>([
  ["cn", "amazonaws.com.cn"],
  ["eusc", "amazonaws.eu"],
]);
export const REGION = /^[\w-]{1,63}$/;

/**
 * Returns a variable's value, or undefined if it is empty. The value is trimmed, because values
 * from Kubernetes secrets often end with a line break.
 */
export function variable(env: Env, name: string): string | undefined {
  return env[name]?.trim() || undefined;
}

export interface Profile {
  readonly name: string;
  readonly values: Section;
  /** The `[services NAME]` section that the profile refers to. */
  readonly services: Section | undefined;
  /** The files that were consulted, for messages. */
  readonly files: string;
}

/** Reads the selected profile. The credentials file overrides the config file. */
export async function readProfile(env: Env): Promise<Profile> {
  const read = (name: string, fallback: string): ReturnType<typeof readSharedFile> => {
    const path = variable(env, name);
    return readSharedFile(expandHome(path ?? fallback, env), path !== undefined);
  };
  const config = await read("AWS_CONFIG_FILE", "~/.aws/config");
  const credentials = await read("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials");
  const files = `${credentials.description} or ${config.description}`;
  const name = variable(env, "AWS_PROFILE") ?? variable(env, "AWS_DEFAULT_PROFILE") ?? "default";
  const [base, override] = [config.sections.get(name), credentials.sections.get(name)];
  if (name !== "default" && base === undefined && override === undefined) {
    throw new Failure(`there is no profile "${name}" in ${files}; correct AWS_PROFILE`);
  }
  const values = new Map([...(base ?? []), ...(override ?? [])]);
  const servicesName = values.get("services");
  const services = config.sections.get(`services ${servicesName}`);
  if (servicesName !== undefined && services === undefined) {
    throw new Failure(`there is no [services ${servicesName}] in ${config.description}; add it`);
  }
  return { name, values, services, files };
}

function expandHome(path: string, env: Env): string {
  if (!path.startsWith("~/")) return path;
  try {
    return (variable(env, "HOME") ?? userInfo().homedir) + path.slice(1);
  } catch {
    // A container's user may have no entry in /etc/passwd. The file is then reported as absent.
    return path;
  }
}

export interface Settings {
  readonly region: string;
  /** The custom S3 endpoint, or undefined to use AWS. */
  readonly s3Endpoint: URL | undefined;
  readonly stsEndpoint: URL;
  /** Whether to use AWS's FIPS endpoints. */
  readonly usesFips: boolean;
  /** Headers that ask the service to encrypt a new object. */
  readonly encryptionHeaders: Readonly<Record<string, string>>;
  readonly addressingStyle: string;
  readonly attemptsMax: number;
  readonly caBundlePath: string | undefined;
}

export function settingsOf(env: Env, profile: Profile): Settings {
  const { values, services } = profile;
  const setting = (name: string, key: string): string | undefined =>
    variable(env, name) ?? values.get(key);
  const endpoint = (service: string): URL | undefined => {
    for (const name of [`AWS_ENDPOINT_URL_${service.toUpperCase()}`, "AWS_ENDPOINT_URL"]) {
      const text = variable(env, name);
      if (text !== undefined) return parseEndpoint(text, name);
    }
    const key = `${service}.endpoint_url`;
    const text = services?.get(key) ?? values.get(key) ?? values.get("endpoint_url");
    if (text === undefined) return undefined;
    return parseEndpoint(text, `endpoint_url of profile "${profile.name}"`);
  };

  const region =
    variable(env, "AWS_REGION") ?? setting("AWS_DEFAULT_REGION", "region") ?? "us-east-1";
  if (!REGION.test(region)) {
    throw new Failure("the region is not valid; set AWS_REGION to a name such as eu-central-1");
  }
  const attemptsMax = Number(setting("AWS_MAX_ATTEMPTS", "max_attempts") ?? ATTEMPTS_DEFAULT);
  if (!Number.isInteger(attemptsMax) || attemptsMax < 1) {
    throw new Failure("AWS_MAX_ATTEMPTS (max_attempts) must be a whole number, 1 or more");
  }
  const addressingStyle = (
    setting("AWS_S3_ADDRESSING_STYLE", "s3.addressing_style") ?? "auto"
  ).toLowerCase();
  if (!["auto", "path", "virtual"].includes(addressingStyle)) {
    throw new Failure("AWS_S3_ADDRESSING_STYLE (addressing_style) must be auto, path or virtual");
  }
  const fips = (setting("AWS_USE_FIPS_ENDPOINT", "use_fips_endpoint") ?? "false").toLowerCase();
  // Reject "1": the AWS CLI reads it as false, and doing the same would silently turn FIPS off.
  if (!["true", "false", "0"].includes(fips)) {
    throw new Failure("AWS_USE_FIPS_ENDPOINT (use_fips_endpoint) must be true or false");
  }
  const usesFips = fips === "true";
  const caBundle = setting("AWS_CA_BUNDLE", "ca_bundle");
  return {
    region,
    s3Endpoint: endpoint("s3"),
    stsEndpoint: endpoint("sts") ?? awsEndpoint("sts", region, usesFips),
    usesFips,
    encryptionHeaders: encryptionHeadersOf(env),
    addressingStyle,
    attemptsMax,
    caBundlePath: caBundle && expandHome(caBundle, env),
  };
}

/**
 * Builds the server-side encryption headers from AWS_S3_SSE and AWS_S3_SSE_KMS_KEY_ID, which
 * correspond to the AWS CLI's options --sse and --sse-kms-key-id.
 */
function encryptionHeadersOf(env: Env): Record<string, string> {
  const keyId = variable(env, "AWS_S3_SSE_KMS_KEY_ID");
  const method = variable(env, "AWS_S3_SSE") ?? (keyId && "aws:kms");
  if (method === undefined) return {};
  if (!["AES256", "aws:kms", "aws:kms:dsse"].includes(method)) {
    throw new Failure("AWS_S3_SSE must be AES256, aws:kms or aws:kms:dsse");
  }
  const header = "x-amz-server-side-encryption";
  if (keyId === undefined) return { [header]: method };
  if (method === "AES256") {
    throw new Failure("AWS_S3_SSE=AES256 uses no KMS key; unset it or AWS_S3_SSE_KMS_KEY_ID");
  }
  if (!/^[!-~]+$/.test(keyId)) {
    throw new Failure("AWS_S3_SSE_KMS_KEY_ID is not valid; set it to the key's ARN");
  }
  return { [header]: method, [`${header}-aws-kms-key-id`]: keyId };
}

/**
 * Parses an endpoint URL. An error mentions `source`, the setting's name, but does not quote
 * `text`, which may hold a password.
 */
export function parseEndpoint(text: string, source: string): URL {
  const url = /^https?:\/\//i.test(text) ? URL.parse(text) : null;
  if (url !== null && url.username === "" && url.password === "") return url;
  throw new Failure(`${source} is not valid; write https://HOST[:PORT], without credentials`);
}

function awsEndpoint(service: "s3" | "sts", region: string, usesFips: boolean): URL {
  const domain = PARTITION_DOMAINS.get(region.split("-")[0]) ?? "amazonaws.com";
  if (usesFips && service === "s3" && region.startsWith("cn-")) {
    throw new Failure(
      `S3 has no FIPS endpoint in ${region}; unset AWS_USE_FIPS_ENDPOINT (use_fips_endpoint)`,
    );
  }
  // Omit "-fips" for STS in GovCloud, whose regular endpoint is already a FIPS endpoint.
  const hasSuffix = usesFips && !(service === "sts" && region.startsWith("us-gov-"));
  return new URL(`https://${service}${hasSuffix ? "-fips" : ""}.${region}.${domain}`);
}

/**
 * The URL of a bucket's root, ending with "/". For AWS, the bucket name goes in the host name,
 * unless AWS's wildcard certificate would not match that host. For other services it goes in the
 * path, which needs no DNS record per bucket.
 */
export function bucketUrl(settings: Settings, bucket: string, region: string): URL {
  const { s3Endpoint, usesFips, addressingStyle } = settings;
  const { protocol, host, pathname } = s3Endpoint ?? awsEndpoint("s3", region, usesFips);
  const path = pathname.replace(/\/*$/, "/");
  const isVirtual =
    addressingStyle === "auto"
      ? s3Endpoint === undefined && /^[a-z0-9-]{3,63}$/.test(bucket)
      : addressingStyle === "virtual";
  if (usesFips && s3Endpoint === undefined && !isVirtual) {
    throw new Failure(
      "the FIPS endpoints of S3 take the bucket only in the host name; use a bucket without dots " +
        'in its name, and do not set AWS_S3_ADDRESSING_STYLE (addressing_style) to "path"',
    );
  }
  const url = URL.parse(
    isVirtual ? `${protocol}//${bucket}.${host}${path}` : `${protocol}//${host}${path}${bucket}/`,
  );
  if (url !== null) return url;
  throw new Failure(
    'the addressing style "virtual" needs an endpoint with a host name; use "path"',
  );
}

export async function readCaBundle(path: string): Promise<Buffer> {
  const bytes = await readSettingsFile(path).catch((error: unknown) => {
    throw unreadable(`the CA bundle ${path}`, error);
  });
  const pem = userPem(bytes);
  if (pem.includes("-----BEGIN CERTIFICATE-----")) return pem;
  throw new Failure(`${path} holds no certificate; set AWS_CA_BUNDLE to a PEM file`);
}
