import { afterEach, beforeEach, expect, jest, test } from "bun:test";
import { NO_REVOCATIONS } from "../../../src/base/tls/revocations.ts";
import { silentLogger } from "../../../src/io/log.ts";
import type { ByteStream } from "../../../src/io/net.ts";
import { CertifiedStreams, TRUST_LOOK_MS } from "../../../src/transport/tls/certified_streams.ts";
import { readCertificate } from "../../../src/transport/tls/mod.ts";
import { Authority, derOf } from "../../harness/certificates.ts";

const authority = await Authority.create("an authority");
const [ann, eve] = await Promise.all(["ann", "eve"].map((name) => authority.issue(name)));

beforeEach(() => void jest.useFakeTimers());
afterEach(() => void jest.useRealTimers());

/** Connects ann and eve. */
function connect() {
  const state = { revoked: new Set<string>(), revocations: NO_REVOCATIONS };
  const certified = new CertifiedStreams({
    log: silentLogger,
    endpoint: "client",
    currentTrust: () => ({ bundle: "", ...state }),
    check([certificate], _, { revoked, revocations }) {
      const { serialNumber } = readCertificate(certificate);
      if (revoked.has(serialNumber) || revocations.serials.has(serialNumber)) throw new Error("revoked");
    },
  });
  const streams = [ann, eve].map((identity) => {
    const stream = {
      isClosed: false,
      security: { certificates: [derOf(identity)] },
      destroy: () => stream.isClosed = true,
    };
    certified.add(stream as unknown as ByteStream, "client");
    return stream;
  });
  const closedAfter = (lookCount: number) => {
    jest.advanceTimersByTime(lookCount * TRUST_LOOK_MS + TRUST_LOOK_MS / 2);
    return streams.map(({ isClosed }) => isClosed);
  };
  return { state, closedAfter, certified };
}

test("a connection is closed once its certificate is revoked, although an earlier CRL has covered it", () => {
  const { state, closedAfter } = connect();
  expect(closedAfter(3)).toEqual([false, false]);
  state.revoked = new Set([eve.serialNumber]);
  expect(closedAfter(3)).toEqual([false, true]);
});

test("a change that lasts for only one look closes nothing", () => {
  const { state, closedAfter } = connect();
  const { revoked } = state;
  state.revoked = new Set([eve.serialNumber]);
  closedAfter(1);
  state.revoked = revoked;
  expect(closedAfter(3)).toEqual([false, false]);
});

test("the cluster's revocation closes a connection at the next look, or at once if that is asked for", () => {
  const { state, closedAfter, certified } = connect();
  closedAfter(2);
  state.revocations = { ...NO_REVOCATIONS, serials: new Set([eve.serialNumber]) };
  expect(closedAfter(0.5)).toEqual([false, true]);
  state.revocations = { ...NO_REVOCATIONS, serials: new Set([ann.serialNumber]) };
  certified.reviewNow();
  expect(closedAfter(0)).toEqual([true, true]);
});

test("without streams the trust is looked at only for as long as that is wanted", () => {
  const trust = { bundle: "", revoked: new Set<string>(), revocations: NO_REVOCATIONS };
  const currentTrust = jest.fn(() => trust);
  const certified = new CertifiedStreams({ log: silentLogger, endpoint: "peer", currentTrust, check() {} });
  const lookCount = (): number => {
    currentTrust.mockClear();
    jest.advanceTimersByTime(3 * TRUST_LOOK_MS);
    return currentTrust.mock.calls.length;
  };
  expect(lookCount()).toBe(0);
  certified.looksWhileIdle = true;
  expect(lookCount()).toBe(3);
  certified.looksWhileIdle = false;
  expect([lookCount(), lookCount()]).toEqual([1, 0]);
});
