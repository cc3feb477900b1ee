import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { test } from "node:test";
import { AsnConvert } from "@peculiar/asn1-schema";
import { Certificate } from "@peculiar/asn1-x509";
import { Authority } from "./authority.ts";
import { authorityKeyOf, secretIdOf } from "./derivation.ts";
import { parseSecretFile } from "./secret-format.ts";

/** Computed with Python's hmac module. If these change, every existing cluster is locked out. */
const VECTORS = [
  {
    secret: "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f",
    id: "1c868cf8",
    client: "9d04854ba5637d68d788405ae2658b6b9eb81eb607123ffabb0d6d446e9cdebc",
    peer: "3d16ad324c7f33f6d86b423fc8324745c76aa51edf9e6c9319233b2a000f094e",
  },
  {
    secret: "0000000000000000000000000000000000000000000000000000000000000048",
    id: "2f1d19c6",
    client: "e4640ec2cadf6a983c8dbfa8ea9c8bc4963085f1c8edf34cde0e5916c69690fa",
    peer: "007444dfb5649d7052b0d0d43e3769b8bc1d2711d6dde226e8530f79c5c703a6",
  },
] as const;

/** The client CA of the first vector, as a client would have stored it. */
const STORED_CA = `-----BEGIN CERTIFICATE-----
MIIByjCCAXCgAwIBAgIFARyGjPgwCgYIKoZIzj0EAwIwOTERMA8GA1UECgwIaG9s
ZGZhc3QxJDAiBgNVBAMMG2hvbGRmYXN0IGNsaWVudCBDQSAxYzg2OGNmODAgFw03
MDAxMDEwMDAwMDBaGA85OTk5MTIzMTIzNTk1OVowOTERMA8GA1UECgwIaG9sZGZh
c3QxJDAiBgNVBAMMG2hvbGRmYXN0IGNsaWVudCBDQSAxYzg2OGNmODBZMBMGByqG
SM49AgEGCCqGSM49AwEHA0IABANXfAv7HlF2x7VNP0f3Kfkz/dXkUwTClsg+xF/X
fnX1D0zEU6W63tY6h3/JetjdKnIZ3Yn9I2sSFGvK5Z8wpjyjYzBhMA4GA1UdDwEB
/wQEAwICBDAPBgNVHRMBAf8EBTADAQH/MB0GA1UdDgQWBBRAXA3ahELDwwupIY0f
SIE4q5oPHDAfBgNVHSMEGDAWgBRAXA3ahELDwwupIY0fSIE4q5oPHDAKBggqhkjO
PQQDAgNIADBFAiEA6Rk1247bvy44R6bUPQp5JOy/NAg4bWmNv0syaN+QzKICIFqZ
5tDSqCEHRLju54uS2Ns1nkZD6Uz2AmoXaDV7QmhD
-----END CERTIFICATE-----
`;

test("derivation: the ID and both CA keys match the test vectors", () => {
  for (const vector of VECTORS) {
    const secret = Buffer.from(vector.secret, "hex");
    assert.equal(secretIdOf(secret), vector.id);
    for (const port of ["client", "peer"] as const) {
      const { d = "" } = authorityKeyOf(secret, port).export({ format: "jwk" });
      assert.equal(Buffer.from(d, "base64url").toString("hex"), vector[port]);
    }
  }
});

test("derivation: the CA certificate differs from a stored one only in its signature", () => {
  const signedPart = (pem: string): string => {
    const { tbsCertificate } = AsnConvert.parse(new X509Certificate(pem).raw, Certificate);
    return Buffer.from(AsnConvert.serialize(tbsCertificate)).toString("hex");
  };
  const authority = new Authority(parseSecretFile(VECTORS[0].secret, "file"), "client");
  assert.equal(signedPart(authority.currentCa()), signedPart(STORED_CA));
});
