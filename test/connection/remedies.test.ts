import { expect, test } from "bun:test";
import { allErrors } from "../../src/api/mod.ts";
import { detailsOf } from "../../src/base/errors/details.ts";
import { type ReasonEntry, REASONS } from "../../src/base/errors/reasons.ts";
import { findFlag } from "../../src/config/flags/mod.ts";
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

test("a remedy that has a client change a member's flag or disk says that the operator can", () => {
  const remedies = [
    ...Object.values<ReasonEntry>(REASONS).flatMap(({ remedy }) => remedy ?? []),
    ...Object.values(ETCD_EXPLANATIONS).map(([, remedy]) => remedy),
  ];
  const changesMember = (remedy: string): boolean =>
    /\b(?:enlarge|restart|the flag)\b/i.test(remedy) ||
    /\b(?:raise|set|use|check)\b/i.test(remedy) &&
      [...remedy.matchAll(/--([a-z-]+)/g)].some(([, name]) => findFlag(name));
  expect(remedies.filter((remedy) => changesMember(remedy) && !remedy.includes("operator"))).toEqual([]);
});
