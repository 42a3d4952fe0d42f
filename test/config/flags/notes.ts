import { Settings } from "../../../src/config/flags/mod.ts";

/**
 * Runs a reader of settings, and returns the messages that it leaves for the server log. Warnings about doubtful
 * settings are left out.
 */
export function notesOf<Input>(
  read: (input: Input, settings: Settings) => void,
  input: Input,
  settings = new Settings(),
) {
  read(input, settings);
  const messages = settings.verdicts.messages();
  const count = messages.length - settings.verdicts.doubts().length;
  return messages.slice(0, count).map(([level, message, fields]) => ({ level, message, fields }));
}
