/**
 * Lists a bucket's objects and unfinished uploads, page by page. If any page cannot be read, the
 * call fails instead of returning a partial list.
 */
import type { ObjectListing } from "#io";
import { documentOf, type S3Client } from "./client.ts";
import { invalidResponse } from "./failure.ts";
import { childrenOf, type Element, textOf } from "./xml.ts";

/** Keys per listing page. Services allow 1,000, but parsing that many blocks for 20 to 40 ms. */
const PAGE_KEYS = 250;

type Query = Readonly<Record<string, string>>;

/** The parameters for the next page, or undefined after the last. An empty page is not the end. */
function nextPage(root: Element, markers: Query, seen: Set<string>): Query | undefined {
  if (textOf(root, "IsTruncated").trim() !== "true") return undefined;
  const position = Object.values(markers).join("");
  if (position === "" || seen.has(position)) {
    throw invalidResponse("a truncated listing has no new continuation token");
  }
  seen.add(position);
  return markers;
}

/** Lists the objects and directories directly under `prefix`, by names relative to it. */
export async function listObjects(
  client: S3Client,
  prefix: string,
  signal: AbortSignal,
  after?: string,
): Promise<ObjectListing> {
  const sizes = new Map<string, number>();
  const directories = new Set<string>();
  const seen = new Set<string>();
  const base = {
    "list-type": "2",
    prefix,
    delimiter: "/",
    // Ask for percent-encoded keys, because a key can contain characters that XML cannot.
    "encoding-type": "url",
    "max-keys": String(PAGE_KEYS),
  };
  const first: Query = after === undefined ? {} : { "start-after": prefix + after };
  for (let page: Query | undefined = first; page !== undefined;) {
    const query: Query = { ...base, ...page };
    const request = { method: "GET", key: "", query, permission: "s3:ListBucket", signal } as const;
    page = await client.call(request, (reply) => {
      const root = documentOf(reply, "ListBucketResult");
      const isEncoded = textOf(root, "EncodingType") === "url";
      const relative = (text: string): string => {
        const key = isEncoded ? decodeKey(text) : text;
        if (key.startsWith(prefix)) return key.slice(prefix.length);
        throw invalidResponse("a listing has a key outside the requested prefix");
      };
      for (const entry of childrenOf(root, "Contents")) {
        const size = textOf(entry, "Size");
        if (!/^\d+$/.test(size)) throw invalidResponse("a listing has an object without a size");
        sizes.set(relative(textOf(entry, "Key")), Number(size));
      }
      for (const entry of childrenOf(root, "CommonPrefixes")) {
        directories.add(relative(textOf(entry, "Prefix")).replace(/\/$/, ""));
      }
      return nextPage(root, { "continuation-token": textOf(root, "NextContinuationToken") }, seen);
    });
  }
  return {
    objects: [...sizes]
      .map(([name, bytes]) => ({ name, bytes }))
      .sort((a, b) => (a.name < b.name ? -1 : 1)),
    directories: [...directories].sort(),
  };
}

function decodeKey(text: string): string {
  try {
    return decodeURIComponent(text.replaceAll("+", " "));
  } catch {
    throw invalidResponse("a listing has a key that is not URL-encoded");
  }
}

export interface UnfinishedUpload {
  readonly key: string;
  readonly uploadId: string;
}

/** The multipart uploads directly under `prefix` that were neither completed nor aborted. */
export async function listUploads(
  client: S3Client,
  prefix: string,
  signal: AbortSignal,
): Promise<UnfinishedUpload[]> {
  const uploads = new Map<string, UnfinishedUpload>();
  const seen = new Set<string>();
  const permission = "s3:ListBucketMultipartUploads";
  let filter = prefix;
  for (let page: Query | undefined = {}; page !== undefined;) {
    const query: Query = { uploads: "", prefix: filter, ...page };
    page = await client.call({ method: "GET", key: "", query, permission, signal }, (reply) => {
      const root = documentOf(reply, "ListMultipartUploadsResult");
      // MinIO treats the prefix as an exact key, so list again without it and filter here.
      if (filter !== "" && /^MinIO/.test(String(reply.headers["server"]))) {
        filter = "";
        return {};
      }
      for (const entry of childrenOf(root, "Upload")) {
        const [key, uploadId] = [textOf(entry, "Key"), textOf(entry, "UploadId")];
        // Reject an empty upload ID: an abort request without an ID would delete the object itself.
        if (uploadId === "") throw invalidResponse("a listing has an upload without an ID");
        const isInside = key.startsWith(prefix) && !key.includes("/", prefix.length);
        if (isInside) uploads.set(uploadId, { key, uploadId });
      }
      const markers = {
        "key-marker": textOf(root, "NextKeyMarker"),
        "upload-id-marker": textOf(root, "NextUploadIdMarker"),
      };
      return nextPage(root, markers, seen);
    });
  }
  return [...uploads.values()];
}
