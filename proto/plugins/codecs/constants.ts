/** Field numbers, tags and enum values. */
import { type DescEnum, type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { WireType } from "@bufbuild/protobuf/wire";
import type { GeneratedFile } from "@bufbuild/protoplugin";

/** As TypeScript enums, because the bundler replaces their members by literals, also across modules. */
export function printFieldNumbers(file: GeneratedFile, { name, typeName, fields }: DescMessage): void {
  file.print(`\n/** The field numbers of ${typeName}. */\nexport enum ${name}Field {`);
  for (const field of fields) file.print(`  ${field.localName} = ${field.number},`);
  file.print(`}\n\n/** The tags (field number and wire type) of ${typeName}. */\nexport enum ${name}Tag {`);
  for (const field of fields) file.print(`  ${field.localName} = ${tagOf(field)},`);
  file.print("}");
}

export function printEnum(file: GeneratedFile, { name, typeName, values }: DescEnum): void {
  file.print(`\n/** The values of ${typeName}. Decoders keep unknown numbers. */\nexport const ${name} = {`);
  for (const value of values) file.print(`  ${value.name}: ${value.number},`);
  file.print("} as const;");
}

export function printRaftOperations(file: GeneratedFile, { typeName, fields }: DescMessage): void {
  file.print(`\n/** The field numbers of the operations in ${typeName}. */\nexport const RaftOperation = {`);
  for (const { fieldKind, name, number } of fields) {
    if (fieldKind === "message" && name !== "header") file.print(`  ${name.toUpperCase()}: ${number},`);
  }
  file.print("} as const;");
}

export function tagOf(field: DescField, wireType: WireType = wireTypeOf(field)): number {
  return field.number * 8 + wireType;
}

function wireTypeOf(field: DescField): WireType {
  const isPacked = field.fieldKind === "list" && field.packed;
  if (isPacked || field.fieldKind === "map" || field.message !== undefined) return WireType.LengthDelimited;
  switch (field.scalar) {
    case ScalarType.BYTES:
    case ScalarType.STRING:
      return WireType.LengthDelimited;
    case ScalarType.DOUBLE:
    case ScalarType.FIXED64:
    case ScalarType.SFIXED64:
      return WireType.Bit64;
    case ScalarType.FLOAT:
    case ScalarType.FIXED32:
    case ScalarType.SFIXED32:
      return WireType.Bit32;
    default:
      return WireType.Varint;
  }
}
