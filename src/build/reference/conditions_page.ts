import {
  AUTOPILOT_ROWS,
  DOCTOR_ROWS,
  MEMBER_ROWS,
  OBSERVED_ROWS,
  type Row,
  STATUS_ROWS,
} from "../../base/conditions/table.ts";
import { cell, code, table } from "./markdown.ts";

export function conditionsPage(): string {
  const tableOf = (rows: Readonly<Record<string, Row>>) =>
    table(
      ["code", "severity", "text and remedy"],
      Object.entries(rows).map((
        [name, [level, text, remedy]],
      ) => [
        `<a id="${name.toLowerCase()}"></a>${code(name)}`,
        level,
        cell(text) + (remedy ? `<br>**Remedy:** ${cell(remedy)}` : ""),
      ]),
    );
  return `# Conditions

[Monitoring](../monitoring.md#conditions) says where conditions are shown. Codes and the names of facts are stable; texts may
change. \`{name}\` stands for a fact, and a part in brackets is shown only if its facts are known. \`conflict\`, \`refusal\` and
\`lapse\` are problems with that \`effect\`, for which \`keelson status\` exits with 1.

## Of any member

${tableOf({ ...STATUS_ROWS, ...MEMBER_ROWS })}
## With \`--cluster-peers\`

${tableOf(AUTOPILOT_ROWS)}
## Found by \`status\`, \`doctor\` and the console

${tableOf(OBSERVED_ROWS)}
## Found only by \`doctor\`

${tableOf(DOCTOR_ROWS)}`;
}
