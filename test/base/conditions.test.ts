import { expect, test } from "bun:test";
import { asConditions, condition, conditionOf, statusErrorsOf } from "../../src/base/conditions/condition.ts";
import { fromStatusErrors } from "../../src/base/conditions/older_texts.ts";
import { STATUS_ROWS } from "../../src/base/conditions/table.ts";
import { parseJson } from "../../src/base/text/json_text.ts";

test("facts are formatted by their names, and are never read as a template", () => {
  expect([
    condition("DISK_LOW", { availableBytes: 1e6, neededBytes: 2e9 }),
    condition("DISK_LOW", {}),
    condition("CERTIFICATE_EXPIRING", { dayCount: 1, file: "[{dayCount}](s)" }),
  ].map(({ text }) => text)).toEqual([
    "disk space is low: the database has 1.0 MB and needs 2.0 GB",
    "disk space is low",
    "has a certificate in [{dayCount}](s) that expires in 1 day",
  ]);
});

test("each error of a Status response is recognized by its text", () => {
  const codes = Object.keys(STATUS_ROWS) as (keyof typeof STATUS_ROWS)[];
  expect(fromStatusErrors(statusErrorsOf(codes.map((code) => conditionOf(code)))).map(({ code }) => code)).toEqual(
    codes,
  );
});

test("a list may have the codes of a later release, but nothing that is no condition", () => {
  const later = { code: "LATER", severity: "problem", effect: "conflict", facts: {}, text: "is new" };
  expect<unknown>(asConditions([later])).toEqual([later]);
  const bad = ["", "null", "{}", "[null]", "[1]", JSON.stringify([{ ...later, facts: null }])];
  expect(bad.map((text) => asConditions(parseJson(text)))).toEqual(bad.map(() => undefined));
});
