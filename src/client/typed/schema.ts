/** Values as JSON, checked by a schema of any library that implements Standard Schema. */

/** A [Standard Schema](https://standardschema.dev), such as one of Valibot, Zod or ArkType. */
export interface ValueSchema<Input = unknown, Output = Input> {
  readonly "~standard": {
    readonly validate: (value: unknown) => Validation<Output> | Promise<Validation<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

type Validation<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: readonly ValueIssue[] };

/** One problem that a schema has found. */
export interface ValueIssue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** A value is not JSON, or does not match the schema of a `View`. A write that fails with it has changed nothing. */
export class ValueError extends Error {
  /** The whole key, with the view's prefix. */
  readonly key: string;
  readonly issues: readonly ValueIssue[];

  constructor(key: string, issues: readonly ValueIssue[], options?: ErrorOptions) {
    const texts = issues.map(({ message, path }) =>
      path?.length
        ? `${path.map((step) => String(typeof step === "object" ? step.key : step)).join(".")}: ${message}`
        : message
    );
    super(`invalid value for ${key}: ${texts.join("; ")}`, options);
    this.name = "ValueError";
    this.key = key;
    this.issues = issues;
  }
}

/**
 * Parses and validates the JSON that `text` returns. The result is a promise only if the schema is async. Errors are
 * returned, never thrown.
 */
export function parse<Output>(
  schema: ValueSchema<unknown, Output>,
  key: string,
  text: () => string,
): Output | ValueError | Promise<Output | ValueError> {
  const outputOf = (result: Validation<Output>) => result.issues ? new ValueError(key, result.issues) : result.value;
  const errorOf = (cause: unknown) =>
    new ValueError(key, [{ message: (cause as Error)?.message ?? String(cause) }], { cause });
  try {
    const result = schema["~standard"].validate(JSON.parse(text()));
    return "then" in result ? Promise.resolve(result).then(outputOf).catch(errorOf) : outputOf(result);
  } catch (cause) {
    return errorOf(cause);
  }
}
