/**
 * Fetches temporary AWS credentials from STS, from the ECS or EKS container agent, or from EC2
 * instance metadata.
 */
import { isLoopback, parseJsonObject } from "#base";
import type { Clock } from "#io";
import { Failure, isTransient, isTransientStatus, sanitize } from "./failure.ts";
import { type Env, parseEndpoint, variable } from "./settings.ts";
import { readSettingsFile, unreadable } from "./shared-files.ts";
import { readDocument, type Transport } from "./transport.ts";
import { childrenOf, rootOf, textOf } from "./xml.ts";

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** Empty for long-term keys. */
  readonly sessionToken: string;
  /** Where the credentials came from, for messages. */
  readonly source: string;
  /** The credentials' lifetime when they were issued, or Infinity if it is unknown. */
  readonly lifetimeMs: number;
}

export interface ServiceAccess {
  readonly transport: Transport;
  readonly clock: Clock;
  readonly stallMs: number;
  readonly signal: AbortSignal;
}

export interface WebIdentity {
  readonly tokenPath: string;
  readonly roleArn: string;
  readonly sessionName: string;
}

/** The timeout for credential services on this host. It is short: they respond at once or never. */
const LOCAL_STALL_MS = 2_000;
/** The addresses of the ECS agent and of the EKS Pod Identity agent. */
const ECS_HOST = "169.254.170.2";
const CONTAINER_HOSTS = [ECS_HOST, "169.254.170.23", "[fd00:ec2::23]"];

interface Call {
  /** The service's name, and what to check when it refuses. */
  readonly source: string;
  readonly remedy: string;
  readonly method: string;
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Buffer;
  readonly secret?: string | undefined;
  readonly isLocal: boolean;
}

interface Reply {
  readonly body: Buffer;
  /** The service's time, so that expiry does not depend on this host's clock. */
  readonly nowMs: number;
}

async function call(access: ServiceAccess, request: Call): Promise<Reply> {
  const { source, remedy, method, url, body, secret, isLocal } = request;
  const length = method === "GET" ? {} : { "content-length": String(body?.length ?? 0) };
  if (Object.values(request.headers).some((value) => /[^ -~]/.test(value))) {
    throw new Failure(`the token for ${source} is not one line of ASCII text; ${remedy}`);
  }
  let response;
  let document: Buffer;
  try {
    response = await access.transport.send({
      method,
      url,
      path: url.pathname + url.search,
      headers: { ...request.headers, ...length },
      body,
      isDirect: isLocal,
      stallMs: isLocal ? Math.min(LOCAL_STALL_MS, access.stallMs) : access.stallMs,
      signal: access.signal,
    });
    document = await readDocument(response);
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    throw new Failure(`no credentials from ${source}: ${error.message}`, error.traits);
  }
  const { status, headers } = response;
  if (status === 200) {
    return { body: document, nowMs: Date.parse(headers.date ?? "") || access.clock.wallMs() };
  }
  const [error] = childrenOf(rootOf(document), "Error");
  const code = textOf(error, "Code");
  const cause = sanitize(`HTTP ${status} ${code} ${textOf(error, "Message")}`, [secret]);
  const mayPass =
    isTransientStatus(status) ||
    /^(Throttling|IDPCommunicationError)/.test(code) ||
    // Retry this too: STS reports an invalid token when the identity provider serves its keys
    // slowly.
    (code === "InvalidIdentityToken" && cause.includes("retrieve verification key"));
  const traits = mayPass ? { isTransient: true } : { code: "EACCES" };
  throw new Failure(`no credentials from ${source}: ${cause}; ${remedy}`, traits);
}

function credentialsOf(source: string, reply: Reply, field: (name: string) => string): Credentials {
  const accessKeyId = field("AccessKeyId");
  const secretAccessKey = field("SecretAccessKey");
  if (accessKeyId === "" || secretAccessKey === "") {
    // Include `Code` in the error: if instance metadata cannot assume the role, it responds with
    // status 200 and gives the reason in that field.
    const code = /^[\w.]{1,64}$/.test(field("Code")) ? ` (${field("Code")})` : "";
    const problem = `the response of ${source} holds no credentials${code}`;
    const message = `${problem}; check its address and its role`;
    throw new Failure(message, { isTransient: true });
  }
  const expiresAtMs = Date.parse(field("Expiration"));
  const lifetimeMs = Number.isNaN(expiresAtMs) ? Infinity : expiresAtMs - reply.nowMs;
  const sessionToken = field("SessionToken") || field("Token");
  return { accessKeyId, secretAccessKey, sessionToken, source, lifetimeMs };
}

function fromJson(source: string, reply: Reply): Credentials {
  const object = parseJsonObject(reply.body.toString("utf8"));
  return credentialsOf(source, reply, (name) => {
    const value = object?.[name];
    return typeof value === "string" ? value : "";
  });
}

/** Reads a token file. The result is not cached, because token files are rotated. */
async function readToken(path: string): Promise<string> {
  const bytes = await readSettingsFile(path).catch((error: unknown) => {
    throw unreadable(`the token file ${path}`, error);
  });
  return bytes.toString("utf8").trim();
}

export async function assumeRoleWithWebIdentity(
  access: ServiceAccess,
  url: URL,
  { tokenPath, roleArn, sessionName }: WebIdentity,
): Promise<Credentials> {
  const token = await readToken(tokenPath);
  const form = new URLSearchParams({
    Action: "AssumeRoleWithWebIdentity",
    Version: "2011-06-15",
    RoleArn: roleArn,
    RoleSessionName: sessionName,
    WebIdentityToken: token,
  });
  const source = `STS (role ${roleArn})`;
  const reply = await call(access, {
    source,
    remedy: `check the token in ${tokenPath} and the role's trust policy`,
    method: "POST",
    url,
    headers: { "content-type": "application/x-www-form-urlencoded" },
    body: Buffer.from(form.toString()),
    secret: token,
    isLocal: false,
  });
  const [result] = childrenOf(rootOf(reply.body), "AssumeRoleWithWebIdentityResult");
  return credentialsOf(source, reply, (name) => textOf(result, "Credentials", name));
}

/** Where ECS or EKS Pod Identity serves credentials, if the environment says so. */
export function containerUrl(env: Env): URL | undefined {
  const relativeName = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI";
  const relative = variable(env, relativeName)?.replace(/^\/?/, "/");
  if (relative !== undefined) return parseEndpoint(`http://${ECS_HOST}${relative}`, relativeName);
  const name = "AWS_CONTAINER_CREDENTIALS_FULL_URI";
  const full = variable(env, name);
  if (full === undefined) return undefined;
  const url = parseEndpoint(full, name);
  if (
    url.protocol === "https:" ||
    isLoopback(url.hostname) ||
    CONTAINER_HOSTS.includes(url.hostname)
  ) {
    return url;
  }
  throw new Failure(`${name} must use HTTPS, a loopback address or the container agent's address`);
}

export async function fromContainer(
  access: ServiceAccess,
  url: URL,
  env: Env,
): Promise<Credentials> {
  const path = variable(env, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
  const token = path ? await readToken(path) : variable(env, "AWS_CONTAINER_AUTHORIZATION_TOKEN");
  const source = "the container credentials endpoint";
  const reply = await call(access, {
    source,
    remedy: "check the role of the task or pod, and its authorization token",
    method: "GET",
    url,
    headers: token === undefined ? {} : { authorization: token },
    secret: token,
    isLocal: true,
  });
  return fromJson(source, reply);
}

export function instanceMetadataUrl(env: Env): URL {
  const name = "AWS_EC2_METADATA_SERVICE_ENDPOINT";
  const isIpv6 = variable(env, `${name}_MODE`)?.toLowerCase() === "ipv6";
  const fallback = isIpv6 ? "http://[fd00:ec2::254]" : "http://169.254.169.254";
  return parseEndpoint(variable(env, name) ?? fallback, name);
}

/** Gets credentials from EC2 instance metadata. Uses only IMDSv2, which every instance supports. */
export async function fromInstanceMetadata(access: ServiceAccess, base: URL): Promise<Credentials> {
  const source = "instance metadata";
  const common = { source, remedy: "attach an IAM role to the instance", isLocal: true };
  const session = await call(access, {
    ...common,
    remedy: "enable the instance's metadata service",
    method: "PUT",
    url: new URL("/latest/api/token", base),
    headers: { "x-aws-ec2-metadata-token-ttl-seconds": "60" },
  }).catch((error: unknown) => {
    if (!isTransient(error)) throw error;
    // Suggest a likely cause: with a hop limit of 1, the response cannot reach a container.
    const hint = "in a container, set the instance's HttpPutResponseHopLimit to 2";
    throw new Failure(`${error.message}; ${hint}`, error.traits);
  });
  const secret = session.body.toString("utf8").trim();
  const get = (role: string): Promise<Reply> =>
    call(access, {
      ...common,
      method: "GET",
      url: new URL(`/latest/meta-data/iam/security-credentials/${role}`, base),
      headers: { "x-aws-ec2-metadata-token": secret },
      secret,
    });
  const [role = ""] = (await get("")).body.toString("utf8").trim().split("\n");
  return fromJson(source, await get(role));
}
