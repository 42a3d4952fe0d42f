/**
 * Standard input and output of a command. Parsing (command_line/) and formatting (output/) have entry points of their
 * own.
 *
 * It knows no particular command.
 *
 * Read: console, secret_prompt, is_terminal, raise_signal, fault_text.
 */

export { print, processConsole, written } from "./console.ts";
export { faultText, stackOf } from "./fault_text.ts";
export { isTerminal } from "./is_terminal.ts";
export { raiseSignal } from "./raise_signal.ts";
