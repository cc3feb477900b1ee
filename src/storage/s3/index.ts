/**
 * Implements `ObjectStore` on an S3 bucket. To parse an `s3://` URL without loading the whole
 * client, import `#s3/location` instead.
 */
export { openS3Store, type S3Options } from "./store.ts";
