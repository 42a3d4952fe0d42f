import { attempt } from "../errors/attempt.ts";

/** Percent-decodes a text. An invalid encoding is returned unchanged. */
export function percentDecoded(text: string): string {
  return attempt(() => decodeURIComponent(text)) ?? text;
}
