/** How the fields of a message become the properties of a decoded request. */
import { type DescEnumValue, type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { protoCamelCase } from "@bufbuild/protobuf/reflect";
import { getComments } from "@bufbuild/protoplugin";
import { FLAG_NAMES, IDENTIFIER, LOCAL_NUMBERS } from "./selection.ts";

export type ValueType = "number" | "bigint" | "boolean" | "string" | "Uint8Array";

export interface Property {
  readonly name: string;
  readonly type: ValueType;
  readonly comment: string | undefined;
}

export interface Scalar {
  readonly type: ValueType;
  /** The method of WireReader that reads it. */
  readonly method: string;
}

const SCALARS: Readonly<Partial<Record<ScalarType, Scalar>>> = {
  [ScalarType.BOOL]: { type: "boolean", method: "bool" },
  [ScalarType.BYTES]: { type: "Uint8Array", method: "view" },
  [ScalarType.STRING]: { type: "string", method: "string" },
  [ScalarType.INT32]: { type: "number", method: "int32" },
  [ScalarType.UINT32]: { type: "number", method: "uint32" },
  [ScalarType.INT64]: { type: "number", method: "int64" },
  [ScalarType.UINT64]: { type: "number", method: "uint64" },
};

const IDENTIFIERS: typeof SCALARS = {
  ...SCALARS,
  [ScalarType.INT64]: { type: "bigint", method: "exactInt64" },
  [ScalarType.UINT64]: { type: "bigint", method: "exactUint64" },
};

/** Throws for a type of field that the decoders cannot read, so that none is silently skipped. */
export function scalarOf(field: DescField): Scalar {
  const isPlain = (field.fieldKind === "scalar" || field.fieldKind === "enum") && !field.proto.proto3Optional;
  const scalar = (IDENTIFIER.test(field.name) ? IDENTIFIERS : SCALARS)[field.scalar ?? ScalarType.INT32];
  if (isPlain && scalar !== undefined) return scalar;
  throw new Error(`cannot decode ${field}: proto/plugins/codecs/properties.ts does not support its type`);
}

/** The values of a repeated enum. As flags they take constant memory, however long the list is. */
export function flagsOf(field: DescField): readonly DescEnumValue[] | undefined {
  return field.fieldKind === "list" ? field.enum?.values : undefined;
}

export function flagName({ name }: DescEnumValue): string {
  return FLAG_NAMES[name] ?? protoCamelCase(name.toLowerCase());
}

export function propertiesOf({ fields, typeName }: DescMessage): Property[] {
  const local = Object.entries(LOCAL_NUMBERS[typeName] ?? {});
  return [
    ...fields.flatMap(propertiesOfField),
    ...local.map(([name, comment]): Property => ({ name, type: "number", comment })),
  ];
}

function propertiesOfField(field: DescField): Property[] {
  return flagsOf(field)?.map((value) => ({
    name: flagName(value),
    type: "boolean",
    comment: `Whether \`${field.name}\` contains ${value.name}.`,
  })) ?? [{ name: field.localName, type: scalarOf(field).type, comment: getComments(field).leading }];
}
