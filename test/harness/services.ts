/** The services of a member, with one default for the options that most tests do not care about. */
import { services } from "../../src/api/mod.ts";
import type { ServiceOptions } from "../../src/api/assemble.ts";
import type { Clock } from "../../src/io/clock.ts";
import { silentLogger } from "../../src/io/log.ts";
import { systemCrypto } from "../../src/io/system/mod.ts";
import type { Member } from "../../src/member/mod.ts";
import type { Method } from "../../src/transport/rpc/call/mod.ts";

/** The limits and intervals are the defaults of the flags. An option that is undefined keeps its default too. */
export function servicesOf(member: Member, clock: Clock, options: Partial<ServiceOptions> = {}): Method[] {
  return services(member, {
    txnOperationsMax: 128,
    requestSizeMax: 1.5 * 1024 * 1024,
    watchProgressIntervalMs: 600_000,
    warningUnaryMs: () => 300,
    clock,
    crypto: systemCrypto,
    log: silentLogger,
    ...Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)),
  });
}
