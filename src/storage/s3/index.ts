/** A prefix in an S3 bucket as an `ObjectStore`. `#s3/location` parses URLs and loads much less. */
export { openS3Store, type S3Options } from "./store.ts";
