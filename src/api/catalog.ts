/** Every service of the client port. A new one is added to one of the two lists. */
import type { DescService } from "@bufbuild/protobuf";
import { type InspectHost, inspectService } from "./inspect/mod.ts";
import type { DeclaredMethod, Service } from "./service.ts";
import { idempotencyService } from "./idempotency.ts";
import {
  authService,
  browserLeaseService,
  browserWatchService,
  clusterService,
  type DerivedHost,
  electionService,
  healthService,
  keelsonAuthService,
  kvService,
  leaseService,
  lockService,
  maintenanceService,
  namespacesService,
  reflectionAlphaService,
  reflectionService,
  watchService,
} from "./services/mod.ts";

/** The services that use the state of a member. */
export const MEMBER_SERVICES: readonly Service<InspectHost>[] = [
  kvService,
  watchService,
  leaseService,
  clusterService,
  maintenanceService,
  authService,
  keelsonAuthService,
  idempotencyService,
  namespacesService,
  inspectService,
];

/** The services that only call other services, or none. The gRPC proxy runs them too. */
export const DERIVED_SERVICES: readonly Service<DerivedHost>[] = [
  lockService,
  electionService,
  reflectionService,
  reflectionAlphaService,
  browserWatchService,
  browserLeaseService,
  healthService,
];

const SERVICES = [...MEMBER_SERVICES, ...DERIVED_SERVICES];

export const serviceDescriptors: readonly DescService[] = SERVICES.map(({ descriptor }) => descriptor);

/** The declaration of every method, by its RPC path. */
export const declaredMethods: ReadonlyMap<string, DeclaredMethod> = new Map(
  SERVICES.flatMap(({ declarations }) => declarations).map((method) => [method.path, method]),
);

/** The paths of the methods that are declared `isDirect`. */
export const DIRECT_PATHS: ReadonlySet<string> = new Set(
  [...declaredMethods.values()].filter(({ isDirect }) => isDirect).map(({ path }) => path),
);
