import assert from "node:assert/strict";
import { test } from "node:test";
import { AsnConvert, OctetString } from "@peculiar/asn1-schema";
import * as asn from "@peculiar/asn1-x509";
import { Prng } from "#base";
import { DerError, readDer } from "./der.ts";
import { readRevokedSerials } from "./revocations.ts";

const RUNS = Number(process.env["FUZZ_RUNS"] ?? 2000);

/** A certificate revocation list in which `serials` are revoked. */
function revocationList(serials: readonly Buffer[]): Buffer {
  const signature = new asn.AlgorithmIdentifier({ algorithm: "1.2.840.10045.4.3.2" });
  const now = new asn.Time(new Date(1_700_000_000_000));
  const entries = serials.map((serial) => {
    const sign = (serial[0] ?? 0) < 0x80 ? [] : [0];
    const userCertificate = Uint8Array.of(...sign, ...serial).buffer;
    return new asn.RevokedCertificate({ userCertificate, revocationDate: now });
  });
  const extnValue = new OctetString(AsnConvert.serialize(new asn.CRLNumber(1)));
  const tbsCertList = new asn.TBSCertList({
    version: asn.Version.v2,
    signature,
    thisUpdate: now,
    nextUpdate: now,
    ...(entries.length > 0 && { revokedCertificates: entries }),
    crlExtensions: [new asn.Extension({ extnID: asn.id_ce_cRLNumber, extnValue })],
  });
  const list = new asn.CertificateList({ tbsCertList, signatureAlgorithm: signature });
  return Buffer.from(AsnConvert.serialize(list));
}

function pemOf(list: Buffer): string {
  return `-----BEGIN X509 CRL-----\n${list.toString("base64")}\n-----END X509 CRL-----\n`;
}

test("readRevokedSerials: returns exactly the listed serials, from DER and from PEM", () => {
  const serials = [Buffer.of(1), Buffer.of(0xff, 0, 2), Buffer.alloc(20, 0x7a)];
  const wanted = ["1", "ff0002", "7a".repeat(20)];
  const list = revocationList(serials);
  assert.deepEqual([...readRevokedSerials(list)], wanted);
  const pem = pemOf(list) + pemOf(revocationList([Buffer.of(9)]));
  assert.deepEqual([...readRevokedSerials(Buffer.from(pem))], [...wanted, "9"]);
  assert.equal(readRevokedSerials(revocationList([])).size, 0);
  assert.throws(() => readRevokedSerials(Buffer.from("nothing")), DerError);
});

test("readRevokedSerials: a corrupt or truncated revocation list → serial numbers or a DerError", () => {
  const prng = new Prng(5);
  const list = revocationList(Array.from({ length: 20 }, () => Buffer.of(prng.below(256), 1)));
  for (let run = 0; run < RUNS; run += 1) {
    const bytes = Buffer.from(
      list.subarray(0, prng.chance(0.3) ? prng.below(list.length) : undefined),
    );
    for (let change = prng.below(4); change > 0 && bytes.length > 0; change -= 1) {
      bytes[prng.below(bytes.length)] = prng.below(256);
    }
    try {
      assert.ok(readRevokedSerials(bytes).size <= bytes.length);
      readDer(bytes);
    } catch (error) {
      assert.ok(error instanceof DerError, `${String(error)} on ${bytes.toString("hex")}`);
    }
  }
});
