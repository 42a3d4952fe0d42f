/**
 * Binds code to the definition of a message. Code that must consider every field lists the fields that it was written
 * for:
 *
 *     true satisfies Handles<DeleteRangeRequest, "key" | "rangeEnd" | "prevKv">;
 *
 * When the .proto file gains a field, the compiler rejects that line and names the field. Handle it there, then list
 * it. `Message` is a decoded request, or the `typeof` of generated field numbers, tags or enum values.
 */
export type Handles<Message, Handled extends keyof Message> = keyof Message & string extends Handled ? true
  : `unhandled field: ${Exclude<keyof Message & string, Handled>}`;
