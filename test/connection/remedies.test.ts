import { expect, test } from "bun:test";
import { allErrors } from "../../src/api/mod.ts";
import { detailsOf } from "../../src/base/errors/details.ts";
import { ownError } from "../../src/transport/rpc/call/mod.ts";
import { EtcdError } from "../../src/client/mod.ts";
import { errorText } from "../../src/connection/error_text.ts";
import { ETCD_EXPLANATIONS } from "../../src/connection/remedies/mod.ts";
import { tlsAdvice } from "../../src/connection/tls_advice.ts";

test("each of etcd's errors has a cause and a remedy, and none is explained that does not exist", () => {
  const texts = allErrors().filter(({ details }) => details === undefined).map(({ message }) => message);
  expect(new Set(texts)).toEqual(new Set(Object.keys(ETCD_EXPLANATIONS)));
});

test("the command line finds a remedy by the reason, and for a canceled watcher by the text", async () => {
  const { message, details } = ownError("NAMESPACE_RATE_LIMIT_EXCEEDED", { detail: 'namespace "a" is limited' });
  for (const [text, sent] of [["other words", detailsOf(details)], [message, undefined]] as const) {
    const error = new EtcdError("RESOURCE_EXHAUSTED", text, { details: sent });
    expect(await errorText(error, { endpoints: ["http://127.0.0.1:1"] } as never)).toContain("--requests-per-second N");
  }
});

test("a client that has a secret and an http:// endpoint is told to use https://", () => {
  expect(tlsAdvice("ECONNRESET", false, { file: "secret", isRoot: true })).toEndWith("needs https:// in --endpoints");
});
