/** One table for each message that the client's services use. */

import { type DescField, type DescMessage, type DescService, ScalarType } from "@bufbuild/protobuf";

/** Exported names that differ from the message's own, which another package has taken. */
const NAMES: Readonly<Record<string, string>> = {
  "keelson.v1.WatchRequest": "KeelsonWatchRequest",
  "keelson.v1.WatchResponse": "KeelsonWatchResponse",
};

/** etcd has dozens of messages of these two shapes. Each shape is one table, which keeps the client small. */
function sharedName({ typeName, fields }: DescMessage): string | undefined {
  if (!typeName.startsWith("etcdserverpb.")) return undefined;
  if (fields.length === 0) return typeName.endsWith("Request") ? "EmptyRequest" : undefined;
  return fields.length === 1 && fields[0].name === "header" ? "HeaderResponse" : undefined;
}

export function nameOf(message: DescMessage): string {
  return NAMES[message.typeName] ?? sharedName(message) ?? message.name;
}

/** Adds `message` and every message that it contains. */
function collect(message: DescMessage, found: Set<DescMessage>): Set<DescMessage> {
  if (found.has(message)) return found;
  found.add(message);
  for (const field of message.fields) if (field.message !== undefined) collect(field.message, found);
  return found;
}

function isRecursive(message: DescMessage): boolean {
  return message.fields.some((field) => field.message !== undefined && collect(field.message, new Set()).has(message));
}

function fieldText(field: DescField): string {
  if (field.fieldKind === "map") throw new Error(`${field}: the client's tables have no maps`);
  const one = field.message !== undefined
    ? `message(${field.number}, () => ${nameOf(field.message)})`
    : `${field.scalar === undefined ? "enumeration" : ScalarType[field.scalar].toLowerCase()}(${field.number})`;
  if (field.fieldKind === "list") return `repeated(${one})`;
  const hasPresence = field.oneof !== undefined || field.proto.proto3Optional;
  return hasPresence && field.message === undefined ? `optional(${one})` : one;
}

/** The TypeScript type of a field of a recursive message, which the compiler cannot infer. */
function typeText(field: DescField): string {
  if (field.message === undefined) {
    if (field.scalar === ScalarType.BOOL && field.fieldKind === "scalar") return "boolean";
    throw new Error(`${field}: add its type to typeText`);
  }
  return field.fieldKind === "list" ? `readonly ${nameOf(field.message)}[]` : `${nameOf(field.message)} | undefined`;
}

function tableText(message: DescMessage): string {
  const name = nameOf(message);
  const rows = message.fields.map((field) => `\n  ${field.name}: ${fieldText(field)},`).join("");
  const table = `"${sharedName(message) ?? message.name}", () => ({${rows}${rows === "" ? "" : "\n"}})`;
  if (!isRecursive(message)) {
    return `export const ${name} = /* @__PURE__ */ schema(${table});\nexport type ${name} = Of<typeof ${name}>;\n`;
  }
  const members = message.fields.map((field) => `  readonly ${field.name}: ${typeText(field)};\n`).join("");
  return `export interface ${name} {\n${members}}\nexport const ${name}: Schema<${name}> = /* @__PURE__ */ new Schema(${table});\n`;
}

export function tablesText(services: readonly DescService[]): string {
  const messages = new Set<DescMessage>();
  for (const { input, output } of services.flatMap((service) => service.methods)) {
    collect(output, collect(input, messages));
  }
  const tables = new Map<string, string>();
  for (const message of messages) {
    const name = nameOf(message);
    const text = tableText(message);
    if ((tables.get(name) ?? text) !== text) throw new Error(`${message.typeName}: the name ${name} is taken`);
    tables.set(name, text);
  }
  const body = [...tables.values()].join("\n");
  const makers = [...new Set(body.match(/\b[a-z]\w*(?=\()/g))].sort();
  const imports = [...makers, "type Of", "Schema"].map((name) => `  ${name},\n`).join("");
  return `import {\n${imports}} from "../schema.ts";\n\n${body}`;
}
