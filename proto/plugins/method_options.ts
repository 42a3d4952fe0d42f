/** Reads and checks the method options of keelson/options/v1/options.proto. */

import { type DescMethod, type DescService, getOption, hasOption } from "@bufbuild/protobuf";
import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";

const PACKAGE = "keelson.options.v1";

interface Options {
  readonly client: { readonly repeatable?: boolean; readonly endless?: boolean; readonly name: string };
  readonly gateway: { readonly routes: readonly string[] };
}

/** The client builds its locks and elections on KV, so it has no tables for those services. */
export function isClientService({ file }: DescService): boolean {
  return ["etcdserverpb", "keelson.v1"].includes(file.proto.package);
}

export function optionOf<Name extends keyof Options>(method: DescMethod, name: Name): Options[Name] | undefined {
  const extension = method.parent.file.dependencies.flatMap((file) => file.extensions)
    .find(({ typeName }) => typeName === `${PACKAGE}.${name}`);
  if (extension === undefined || !hasOption(method, extension)) return undefined;
  return getOption(method, extension) as Options[Name];
}

/** Throws an error that names every RPC whose options are missing or wrong. */
export function checkOptions(services: readonly DescService[]): void {
  const methods = services.filter(({ typeName }) => !typeName.startsWith("grpc.")).flatMap(({ methods }) => methods);
  const routes = methods.flatMap((method) => optionOf(method, "gateway")?.routes ?? []);
  const problems = methods.flatMap((method) =>
    [...problemsOf(method, routes)].map((problem) => `${method.parent.file.proto.name}: ${method} ${problem}`)
  );
  if (problems.length > 0) throw new Error(`see proto/keelson/options/v1/options.proto\n${problems.join("\n")}`);
}

function* problemsOf(method: DescMethod, allRoutes: readonly string[]): Generator<string> {
  if (method.idempotency === MethodOptions_IdempotencyLevel.NO_SIDE_EFFECTS) {
    yield "must not declare NO_SIDE_EFFECTS, with which Connect's router accepts GET";
  }
  const gateway = optionOf(method, "gateway");
  if (gateway === undefined) yield `needs option (${PACKAGE}.gateway) = {routes: "/v3/..."}, or {} for no route`;
  for (const route of gateway?.routes ?? []) {
    if (!/^\/v3(?:\/[\w-]+)+$/.test(route)) yield `has the route "${route}", which is not a path that begins with /v3/`;
    if (allRoutes.indexOf(route) !== allRoutes.lastIndexOf(route)) yield `has the duplicate route "${route}"`;
  }
  if (!isClientService(method.parent)) return;
  const client = optionOf(method, "client");
  if (client?.repeatable === undefined) yield `needs option (${PACKAGE}.client) = {repeatable: true or false}`;
  if (method.methodKind === "server_streaming" && client?.endless === undefined) {
    yield `needs "endless: true or false" in option (${PACKAGE}.client)`;
  }
}
