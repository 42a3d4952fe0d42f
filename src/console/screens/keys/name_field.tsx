import type { ComponentProps } from "preact";
import { useState } from "preact/hooks";
import { Field } from "../../parts/screen.tsx";

/** The field for a key's name. It explains escapes as soon as the name has a backslash. */
export function NameField({ onInput, ...field }: ComponentProps<typeof Field>) {
  const [text, setText] = useState(String(field.value ?? field.defaultValue));
  return (
    <>
      <Field
        {...field}
        class="mono"
        autocomplete="off"
        spellcheck={false}
        onInput={(event) => {
          setText(event.currentTarget.value);
          onInput?.(event);
        }}
      />
      {text.includes("\\") && (
        <p class="quiet small" role="status">
          In a name, <code>\\</code> stands for one backslash, and <code>\xNN</code> for the byte NN.
        </p>
      )}
    </>
  );
}
