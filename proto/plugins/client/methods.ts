/** The client's table of methods for each service, and the paths of RPCs. */

import type { DescMethod, DescService } from "@bufbuild/protobuf";
import { pathOf } from "../../../src/transport/rpc/call/paths.ts";
import { isClientService, optionOf } from "../method_options.ts";
import { nameOf } from "./tables.ts";

/** Exported names that differ from the service's own, which another package has taken. */
const NAMES: Readonly<Record<string, string>> = {
  "keelson.v1.Auth": "KeelsonAuth",
  "keelson.v1.Watch": "KeelsonWatch",
  "keelson.v1.Lease": "KeelsonLease",
};

/** The released types of these services have literal paths, where `Method` has a string. */
const WITH_LITERAL_TYPES: readonly string[] = ["keelson.v1.Watch", "keelson.v1.Lease"];

function methodText(method: DescMethod): string {
  const { name, repeatable } = optionOf(method, "client") ?? {};
  const [request, response] = [method.input, method.output].map((message) => `tables.${nameOf(message)}`);
  const value = WITH_LITERAL_TYPES.includes(method.parent.typeName)
    ? `{ path: "${pathOf(method)}", request: ${request}, response: ${response}, isRepeatable: ${repeatable} }`
    : `${repeatable ? "repeatable" : "once"}("${pathOf(method)}", ${request}, ${response})`;
  return `  ${name || method.localName}: ${value},\n`;
}

function serviceText({ typeName, name, methods }: DescService): string {
  const rows = methods.map(methodText).join("");
  return `export const ${NAMES[typeName] ?? name} = /* @__PURE__ */ removable(() => ({\n${rows}} as const));\n`;
}

export function methodsText(services: readonly DescService[]): string {
  return `import { once, removable, repeatable } from "../method.ts";
import * as tables from "./tables.ts";

${services.map(serviceText).join("\n")}`;
}

/** Such as ETCDSERVERPB_KV_DELETE_RANGE. */
function constantOf({ parent, name }: DescMethod): string {
  return `${parent.typeName}.${name}`.replace(/\.|(?<=[a-z])(?=[A-Z])/g, "_").toUpperCase();
}

function setText(name: string, methods: readonly DescMethod[], subset?: string): string {
  const items = [...methods.map((method) => `"${pathOf(method)}"`), ...subset ? [`...${subset}`] : []];
  const rows = items.map((item) => `  ${item},\n`).join("");
  return `export const ${name}: ReadonlySet<string> = /* @__PURE__ */ new Set([\n${rows}]);`;
}

export function pathsText(services: readonly DescService[]): string {
  const methods = services.flatMap((service) => service.methods);
  const streams = methods.filter(({ parent, methodKind }) =>
    isClientService(parent) && methodKind === "server_streaming"
  );
  const endless = streams.filter((method) => optionOf(method, "client")?.endless);
  return `// A path alone does not bring the messages of its service into a bundle, as a method does.
${methods.map((method) => `export const ${constantOf(method)} = "${pathOf(method)}";`).join("\n")}

/** Streams of responses that stay open until the caller ends them. */
${setText("ENDLESS_STREAMS", endless)}

/** All calls with one request and a stream of responses. */
${setText("STREAMS", streams.filter((method) => !endless.includes(method)), "ENDLESS_STREAMS")}`;
}
