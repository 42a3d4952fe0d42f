import { expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { allErrors } from "../../src/api/mod.ts";
import { EtcdError } from "../../src/client/mod.ts";
import { errorText } from "../../src/connection/error_text.ts";
import { explainedTexts, explanationOf } from "../../src/connection/remedies/mod.ts";
import { tlsAdvice } from "../../src/connection/tls_advice.ts";

test("every error that clients can see has a cause and a remedy", () => {
  expect(allErrors().map(({ message }) => message).filter((text) => explanationOf(text) === undefined)).toEqual([]);
});

test("a namespace's rate limit is explained whatever its name", () => {
  const text = 'keelson: namespace rate limit exceeded: namespace "a" is limited to 2 requests per second; retry later';
  expect(explanationOf(text)?.remedy).toContain("--requests-per-second");
});

test("the command line prints the remedy below each of Keelson's own errors", async () => {
  for (const pattern of explainedTexts().filter((text) => text.startsWith("keelson: "))) {
    const error = new EtcdError("RESOURCE_EXHAUSTED", pattern.replace("#", "7"));
    const text = await errorText(error, { endpoints: ["http://127.0.0.1:1"] } as never);
    expect(text).toEndWith(`${error.message}\n${explanationOf(pattern)!.remedy}`);
  }
});

test("a client that has a secret and an http:// endpoint is told to use https://", () => {
  expect(tlsAdvice("ECONNRESET", false, { file: "secret", isRoot: true })).toEndWith("needs https:// in --endpoints");
});

test("every text that is explained is still there", () => {
  const sources = ["api", "member/core", "http", "transport/rpc", "server/proxy", "io"].flatMap((folder) =>
    readdirSync(`src/${folder}`, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".ts"))
      .map((name) => readFileSync(`src/${folder}/${name}`, "utf8"))
  ).join("\n").replace(/\$\{[^}]*\}/g, "#");
  expect(explainedTexts().filter((text) => text.startsWith("keelson: ") && !sources.includes(text))).toEqual([]);
});
