import type { ComponentChildren, ComponentProps } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { CommandButton, type Commands } from "./command.tsx";

export interface HeadProps {
  readonly title: string;
  readonly sub?: ComponentChildren;
  readonly commands: Commands;
  readonly children?: ComponentChildren;
}

/** The header of a screen, with its title, its actions and the "As command" button. */
export function Head({ title, sub, commands, children }: HeadProps) {
  return (
    <header class="head">
      <h1>{title}</h1>
      <span class="sub">{sub}</span>
      <div class="actions">
        {children}
        <CommandButton commands={commands} />
      </div>
    </header>
  );
}

/** An empty state, which tells the user how to get started. */
export function Empty({ title, children }: { readonly title: string; readonly children?: ComponentChildren }) {
  return (
    <div class="empty">
      <h2>{title}</h2>
      {children}
    </div>
  );
}

export function Problem({ text }: { readonly text: string }) {
  return text === "" ? null : <p class="problem wrap" role="alert">{text}</p>;
}

export interface ChoiceProps<Name extends string> {
  readonly label: string;
  readonly names: readonly Name[];
  readonly chosen: Name;
  readonly onChoose: (name: Name) => void;
}

/** A group of toggle buttons, of which exactly one is selected. */
export function Choice<Name extends string>({ label, names, chosen, onChoose }: ChoiceProps<Name>) {
  return (
    <div class="choice" role="group" aria-label={label}>
      {names.map((name) => (
        <button
          key={name}
          type="button"
          aria-pressed={name === chosen}
          onClick={() => onChoose(name)}
        >
          {name}
        </button>
      ))}
    </div>
  );
}

export interface MeterProps {
  readonly label: string;
  /**
   * The segments of the bar: each one's fraction of the full width, and its CSS class. The fractions total at most 1.
   */
  readonly parts: readonly (readonly [share: number, className: string])[];
}

/** A stacked bar. It only illustrates numbers that the adjacent text also gives. */
export function Meter({ label, parts }: MeterProps) {
  return (
    <div class="meter" role="img" aria-label={label}>
      {parts.map(([share, className]) => (
        <i key={className} class={className} style={{ width: `${Math.min(1, share) * 100}%` }} />
      ))}
    </div>
  );
}

/** Tells password managers whose password a form is about. */
export function PasswordOwner({ name }: { readonly name: string }) {
  return <input class="hidden" autocomplete="username" value={name} readOnly tabIndex={-1} aria-hidden="true" />;
}

export interface FactProps {
  readonly name: string;
  /** A smaller line below the value. */
  readonly note?: ComponentChildren;
  readonly children: ComponentChildren;
}

/** A named value in a description list. */
export function Fact({ name, note, children }: FactProps) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{children}</dd>
      {note && <dd class="small quiet">{note}</dd>}
    </div>
  );
}

/** An input under its label. */
export function Field({ label, ...input }: { readonly label: ComponentChildren } & ComponentProps<"input">) {
  return (
    <label class="field">
      <span>{label}</span>
      <input {...input} />
    </label>
  );
}

type CommittedInputProps =
  & { readonly value: string; readonly onCommit: (text: string) => void }
  & ComponentProps<"input">;

/** An input whose text takes effect on Enter, or when it loses the focus. Only a new `value` replaces what is typed. */
export function CommittedInput({ value, onCommit, ...input }: CommittedInputProps) {
  const [typed, setTyped] = useState<string>(value);
  useLayoutEffect(() => setTyped(value), [value]);
  return (
    <input
      {...input}
      value={typed}
      onInput={(event) => setTyped(event.currentTarget.value)}
      onChange={(event) => onCommit(event.currentTarget.value)}
    />
  );
}

export interface TableProps {
  readonly label: string;
  /** The titles of the first columns. */
  readonly titles: readonly string[];
  /** The header cells of the other columns. */
  readonly heads: ComponentChildren;
  readonly children: ComponentChildren;
}

/** A table that scrolls sideways, also by keyboard, if it is wider than the screen. */
export function Table({ label, titles, heads, children }: TableProps) {
  return (
    <div class="scroll" tabIndex={0} role="group" aria-label={label}>
      <table>
        <thead>
          <tr>
            {titles.map((title) => <th key={title}>{title}</th>)}
            {heads}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </div>
  );
}
