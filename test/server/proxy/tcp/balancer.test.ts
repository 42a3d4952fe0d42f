import { expect, test } from "bun:test";
import { Balancer, type ServiceEndpoint } from "../../../../src/server/proxy/tcp/balancer.ts";

function endpoint(port: number, priority = 0, weight = 0): ServiceEndpoint {
  return { host: "10.0.0.1", port, priority, weight };
}

function picks(balancer: Balancer, count: number): (number | undefined)[] {
  return Array.from({ length: count }, () => balancer.pick()?.endpoint.port);
}

test("endpoints without weight take turns, and those that do not answer are left out", () => {
  const balancer = new Balancer([endpoint(1), endpoint(2), endpoint(3)], () => 0.5);
  expect(picks(balancer, 4)).toEqual([1, 2, 3, 1]);
  balancer.remotes[1].isActive = false;
  expect(new Set(picks(balancer, 4))).toEqual(new Set([1, 3]));
  for (const remote of balancer.remotes) remote.isActive = false;
  expect(balancer.pick()).toBeUndefined();
});

test("the next priority takes over only when nobody of the first one answers", () => {
  const balancer = new Balancer([endpoint(1, 20), endpoint(2, 10), endpoint(3, 10)], () => 0.5);
  expect(picks(balancer, 4)).toEqual([2, 3, 2, 3]);
  balancer.remotes[1].isActive = balancer.remotes[2].isActive = false;
  expect(picks(balancer, 2)).toEqual([1, 1]);
});

test("weights say how many connections each gets, and next to none go where there is no weight", () => {
  let drawn = 0;
  const balancer = new Balancer([endpoint(1, 0, 1), endpoint(2, 0, 3), endpoint(3)], () => (drawn++ % 100) / 100);
  const counts = new Map<number | undefined, number>();
  for (const port of picks(balancer, 1000)) counts.set(port, (counts.get(port) ?? 0) + 1);
  expect(counts.get(2)! / counts.get(1)!).toBeGreaterThan(2);
  expect(counts.get(2)! / counts.get(1)!).toBeLessThan(4);
  expect(counts.get(3) ?? 0).toBeLessThan(30);
});
