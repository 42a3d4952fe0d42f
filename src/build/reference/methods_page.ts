import { declaredMethods } from "../../api/mod.ts";
import { GATEWAY_ROUTES } from "../../http/mod.ts";
import { cell, code, table } from "./markdown.ts";

const STREAMS = {
  unary: "",
  server_streaming: "of responses",
  client_streaming: "of requests",
  bidi_streaming: "of both",
} as const;

const RIGHTS = {
  open: "no login",
  user: "any user",
  request: "by request",
  admin: "root",
  monitor: "root or monitor",
  compactor: "root or compactor",
} as const;

/**
 * Returns the API's reference page in Markdown. `contracts` has the texts of the .proto files, whose comments say what
 * the methods do.
 */
export function methodsPage(contracts: readonly string[]): string {
  const meanings = new Map(contracts.flatMap(readMeanings));
  const services = Map.groupBy(declaredMethods.values(), ({ path }) => path.split("/")[1]);
  let text = `# The API, by protocol

One port serves every method over gRPC, Connect and gRPC-Web. The JSON gateway serves those that have a path in its column. The messages are in the files below [proto](../../proto), which \`keelson proto DIR\` writes; \`grpcurl\` and other tools
can ask the server for them.

| protocol | request |
| -------- | ------- |
| gRPC | \`/etcdserverpb.KV/Range\` over HTTP/2: what etcd's clients speak |
| Connect | \`POST /etcdserverpb.KV/Range\` with JSON or protobuf, from browsers and anything else that speaks HTTP |
| gRPC-Web | the same path, with gRPC's messages |
| JSON gateway | \`POST /v3/kv/range\`, with bytes in base64 |

"Who" is the permission required once authentication is enabled; "by request" depends on the keys in the request. Streaming requests need HTTP/2, so browsers use \`keelson.v1\`.
`;
  for (const [service, methods] of services) {
    const rows = methods.map(({ path, descriptor: { methodKind: kind }, access, servesGuests }) => {
      const routes = Object.entries(GATEWAY_ROUTES).filter(([, target]) => target === path).map(([route]) =>
        code(route)
      );
      return [
        code(path.split("/")[2]),
        STREAMS[kind],
        RIGHTS[access] + (servesGuests ? ", also guests" : ""),
        routes.join(", "),
        cell(meanings.get(path) ?? ""),
      ];
    });
    text += `\n## ${service}\n\n${table(["method", "stream", "who", "JSON gateway", "meaning"], rows)}`;
  }
  return text;
}

/** Returns the path and the doc comment of each RPC in a .proto file. */
function readMeanings(contract: string): [path: string, meaning: string][] {
  const name = /^package (.+);$/m.exec(contract)?.[1];
  return [...contract.matchAll(/^service (\w+) \{\n((?:(?: .*)?\n)*)/gm)].flatMap(([, service, body]) =>
    [...body.matchAll(/^(?<!^ {2}\/\/ .*\n)((?: {2}\/\/ .*\n)+) {2}rpc (\w+)\(/gm)].map((
      [, comment, method],
    ): [string, string] => [
      `/${name}.${service}/${method}`,
      comment.replaceAll(/^ {2}\/\/ /gm, "").trimEnd().replaceAll("\n", " "),
    ])
  );
}
