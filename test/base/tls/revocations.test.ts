import { expect, test } from "bun:test";
import { generationOf, SECRET_GENERATION } from "../../../src/base/tls/revocations.ts";

test.each([
  ["secret", "Keelson client CA 0123456789ab", SECRET_GENERATION],
  ["secret", "team-ca", 0],
  ["20270110", "team-ca", 20270110],
  ["Jr.", "team-ca", 0],
])("the qualifier %s from the CA %s is generation %d", (qualifier, issuer, generation) => {
  expect(generationOf(qualifier, issuer)).toBe(generation);
});
