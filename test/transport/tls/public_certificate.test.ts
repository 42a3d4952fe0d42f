import { expect, test } from "bun:test";
import { readCertificate } from "../../../src/transport/tls/certificate.ts";
import { certificatesIn } from "../../../src/transport/tls/pem_files.ts";
import { publicNameConditions } from "../../../src/transport/tls/public_certificate.ts";
import { Authority } from "../../harness/certificates.ts";

const authority = await Authority.create("public CA");
const issued = await authority.issue("public", { names: ["*.example.com", "app.example.org", "10.0.0.1"] });
const certificate = readCertificate(certificatesIn(issued.certificate)[0]);

test.each<[string[], string, string[]]>([
  [[], "db1.example.com", ["PUBLIC_CERTIFICATE_OVERLAPS"]],
  [[], "*.example.org", ["PUBLIC_CERTIFICATE_OVERLAPS"]],
  [[], "db1.internal.example.com", []],
  [["app.example.com"], "db1.example.com", []],
  [["DB1.example.com"], "db1.example.com", []],
  [["*.example.com"], "db1.example.com", ["PUBLIC_CERTIFICATE_OVERLAPS"]],
  [["*.example.org"], "db1.example.com", []],
  [["example.com"], "db1.example.com", ["PUBLIC_NAMES_UNCOVERED"]],
])("with the public names %j, a member with the name %s has the conditions %j", (names, host, codes) => {
  expect<string[]>(publicNameConditions(certificate, names, [host]).map(({ code }) => code)).toEqual(codes);
});
