/**
 * Prepares a file of certificates, keys or revocation lists for OpenSSL. PEM is ASCII, so dropping
 * all other bytes reads it in any encoding. That also removes the byte order marks inside files
 * that were joined with `cat`, after which OpenSSL would skip a block. DER is returned unchanged.
 */
export function userPem(bytes: Buffer): Buffer {
  const text = bytes.toString("latin1").replaceAll(/[^ -~\t\r\n]/g, "");
  return text.includes("-----BEGIN ") ? Buffer.from(text.replaceAll(/\r\n?/g, "\n")) : bytes;
}
