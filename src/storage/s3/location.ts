/**
 * Parses `s3://BUCKET/PREFIX` URLs. As in the AWS CLI, the prefix is literal text, not
 * percent-encoded.
 */

export interface S3Location {
  readonly bucket: string;
  /** Empty, or ends with "/". */
  readonly prefix: string;
}

/**
 * Valid bucket names. Laxer than AWS's current rule, since old buckets, Ceph and GCS allow more.
 */
const BUCKET = /^[a-z0-9][\w.-]{1,253}[a-z0-9]$/i;
/** Keys have at most 1 024 bytes. This leaves space for the names of the objects. */
const PREFIX_BYTES_MAX = 768;

export function isS3Url(location: string): boolean {
  return /^s3:/i.test(location);
}

/**
 * Parses `s3://BUCKET/PREFIX`, or throws an Error that gives the expected form. The message never
 * quotes `url`, which may hold a secret.
 */
export function parseS3Url(url: string): S3Location {
  const [, bucket, path = ""] = /^s3:\/\/([^/]+)(?:\/(.*))?$/is.exec(url) ?? [];
  if (bucket === undefined) throw new Error("expected s3://BUCKET or s3://BUCKET/PREFIX");
  if (/[:@]/.test(bucket)) {
    throw new Error(
      "an s3:// URL holds only a bucket and a prefix; put the server in AWS_ENDPOINT_URL, " +
        "and credentials in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
    );
  }
  if (url.includes("?")) {
    throw new Error("an s3:// URL takes no parameters; use AWS_REGION and AWS_ENDPOINT_URL");
  }
  if (!BUCKET.test(bucket)) {
    throw new Error(
      "a bucket name has 3 to 255 letters, digits, dots, hyphens and underscores, " +
        "and begins and ends with a letter or digit",
    );
  }
  const prefix = path.replace(/\/+$/, "");
  if (prefix === "") return { bucket, prefix };
  if (prefix.split("/").some((segment) => /^\.{0,2}$/.test(segment))) {
    throw new Error('the prefix must not have an empty, "." or ".." segment');
  }
  if (/[\p{Cc}\p{Cs}]|\s$/u.test(prefix)) {
    throw new Error("the prefix must not have control characters or end with a space");
  }
  if (Buffer.byteLength(prefix) > PREFIX_BYTES_MAX) {
    throw new Error(`the prefix must have at most ${PREFIX_BYTES_MAX} bytes`);
  }
  return { bucket, prefix: `${prefix}/` };
}

/** The URL of `name`, for messages. "" is the root. */
export function describeObject({ bucket, prefix }: S3Location, name: string): string {
  return `s3://${bucket}/${prefix}${name}`.replace(/\/$/, "");
}
