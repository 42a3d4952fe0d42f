import { allErrors } from "../../api/mod.ts";
import { Code } from "../../transport/rpc/call/mod.ts";
import { explainedTexts, explanationOf } from "../../connection/remedies/mod.ts";
import { cell, code, table } from "./markdown.ts";

const CODE_NAMES = new Map<number, string>(Object.entries(Code).map(([name, number]) => [number, name]));

export function errorsPage(): string {
  const codes = new Map(allErrors().map((error) => [error.message, CODE_NAMES.get(error.code)!]));
  const rows = explainedTexts().map((text) => {
    const { cause, remedy } = explanationOf(text)!;
    return [code(text), codes.get(text) ?? "", cell(cause), cell(remedy)];
  });
  const isOurs = ([text]: string[]) => text.startsWith("`keelson: ");
  return `# Errors

Clients see these texts with a status code of gRPC; the command line prints the remedy below the error. Commands in this page
are those of \`keelson\` and \`etcdctl\`.

## etcd's

${table(["error", "code", "cause", "remedy"], rows.filter((row) => !isOurs(row)))}
## Keelson's own

Most report an exceeded limit: see [limits](../limits.md). A number, or a namespace and its limit, stands in
the place of \`#\`.

${table(["error", "cause", "remedy"], rows.filter(isOurs).map(([text, , ...rest]) => [text, ...rest]))}`;
}
