import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { parse } from "yaml";

/** The chart replaces this with its release's labels. */
const SELECTOR = '{job=~".*(etcd|keelson).*"';

test("every metric in every alert has the selector, so that a release's rules see only its own members", () => {
  const { groups } = parse(readFileSync("deploy/alerts.yml", "utf8")) as { groups: { rules: { expr: string }[] }[] };
  const expressions = groups.flatMap(({ rules }) => rules.map(({ expr }) => expr)).join("\n");
  const metrics = [...expressions.matchAll(/\b(?:(?:etcd|keelson|process|grpc_server)_\w+|up\b|ALERTS)/g)];
  expect(metrics.length).toBeGreaterThan(50);
  const unselected = metrics.filter(({ 0: name, index }) => !expressions.startsWith(SELECTOR, index + name.length));
  expect(unselected.map(([name]) => name)).toEqual([]);
});
