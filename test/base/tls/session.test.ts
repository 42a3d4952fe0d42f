import { expect, test } from "bun:test";
import { unreportedCertificates } from "../../../src/base/tls/session.ts";

test.each([
  ["has three more certificates", "30 13 020101 a303300100 b309 300101 300102 300103", ["300101", "300103"]],
  ["has only the peer's own", "30 08 020101 a303300100", []],
  ["has one of indefinite length", "30 09 b307 300101 30800000", ["300101"]],
  ["is truncated", "30 13 020101", []],
  ["is empty", "", []],
])("the unreported certificates of a session that %s", (_name, text, expected) => {
  const session = Buffer.from(text.replaceAll(" ", ""), "hex");
  const found = unreportedCertificates(session, [Buffer.from("300102", "hex")]);
  // No result may keep the session's secrets in memory.
  session.fill(0);
  expect(found.map((bytes) => bytes.toHex())).toEqual([...expected]);
});
