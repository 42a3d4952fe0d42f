import { allErrors } from "../../api/mod.ts";
import { type ReasonEntry, REASONS } from "../../base/errors/reasons.ts";
import { Code, factsOf } from "../../transport/rpc/call/mod.ts";
import { ETCD_EXPLANATIONS } from "../../connection/remedies/mod.ts";
import { cell, code, table } from "./markdown.ts";

export function errorsPage(): string {
  const columns = ["reason", "status", "applied", "text", "cause", "remedy"];
  const row = (reason: string, { status, applied, text, cause, remedy = "" }: ReasonEntry): string[] => {
    return [code(reason), status, applied, code(text), cell(cause), cell(remedy)];
  };
  const etcdRows = Object.entries(ETCD_EXPLANATIONS).map(([text, [cause, remedy]]) => {
    const error = allErrors().find(({ message }) => message === text)!;
    const { reason, applied } = factsOf(error);
    return row(reason, { status: Object.keys(Code)[error.code], applied, text, cause, remedy });
  });
  return `# Errors

Every error has a gRPC status and a text; the command line prints the remedy below it. Programs should decide by the
**reason**, which never changes. **Applied** says whether a failed write has taken effect. After "maybe", read before you
repeat it. Commands in this page are those of \`keelson\` and \`etcdctl\`.

[Observe](../consistency.md#observe) keeps these reasons and texts, but reports every problem with credentials as UNAUTHENTICATED,
and a compaction, a learner or TOO_MANY_REQUESTS as UNAVAILABLE.

## Keelson's own

Each carries a \`google.rpc.ErrorInfo\` with the domain \`keelson\`, the reason, and \`applied\` in its metadata. That may say
"no" where this table says "maybe". NAMESPACE_QUOTA_EXCEEDED also names its \`limit\` there. Where waiting helps, a
\`google.rpc.RetryInfo\` or the header \`Retry-After\` says for how long. \`keelson/descriptors\` exports \`ErrorInfoSchema\` and
\`RetryInfoSchema\`; other languages have both in Google's common protos.

| protocol | where the \`ErrorInfo\` is |
| --- | --- |
| gRPC, gRPC-Web | in the trailer \`grpc-status-details-bin\` |
| Connect | in \`details\`, also as plain JSON under \`debug\` |
| the JSON gateway | in \`details\` |
| a refused watcher, on any protocol | nowhere: it has only the text, in \`cancel_reason\`. \`EtcdError\` derives the reason, but no \`limit\` |

Most report an exceeded [limit](../limits.md). A detail, such as a number or a namespace, takes the place of \`#\`.

${table(columns, Object.entries(REASONS).map(([reason, entry]) => row(reason, entry)))}
## etcd's

These are exactly etcd's on the wire, so they carry no \`ErrorInfo\`. The TypeScript client derives the reason from the text.
It reports a message that exceeds a size limit of gRPC as MESSAGE_TOO_LARGE, a PERMISSION_DENIED that is not
etcd's as FORBIDDEN, and any other error by its status.

${table(columns, etcdRows)}`;
}
