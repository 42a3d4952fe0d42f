/** The values of HTTP header fields (RFC 9110). An absent field counts as an empty one. */

/** The elements of a list, without the empty ones. An ETag may contain commas. */
export function listOf(value: string | null | undefined): string[] {
  return value?.match(/(?:(?:W\/)?"[^"]*"|[^\s,])[^,]*/g)?.map((element) => element.trimEnd()) ?? [];
}

/** Whether a list has `token`, which is in lower case. */
export function hasToken(value: string | undefined, token: string): boolean {
  return value !== undefined && value.toLowerCase().includes(token) &&
    listOf(value).some((element) => withoutParameters(element) === token);
}

/** The name of a media type or coding, in lower case. */
export function withoutParameters(value = ""): string {
  return value.split(";", 1)[0].trim().toLowerCase();
}

/**
 * Returns whether an Accept or Accept-Encoding value allows one of `names`. They are tried in order, and the first one
 * that appears in the value decides.
 */
export function accepts(value: string | null | undefined, ...names: string[]): boolean {
  const list = listOf(value);
  const [found] = names.flatMap((name) => list.find((each) => withoutParameters(each) === name) ?? []);
  return found !== undefined && !/;\s*q=0(?:\.0*)?\s*(?:;|$)/i.test(found);
}

/** The first cookie of that name that is not empty. As in Go, quotes around it are dropped. */
export function cookieOf(value: string | undefined, name: string): string | undefined {
  const start = `${name}=`;
  const cookies = value?.split(";").map((cookie) => cookie.trim());
  return cookies?.find((cookie) => cookie.startsWith(start) && cookie !== start)?.slice(start.length).replace(
    /^"(.*)"$/,
    "$1",
  );
}

/**
 * A host name has at most 253 characters. The limit matters because `URL` converts international names in quadratic
 * time.
 */
export const ORIGIN_LENGTH_MAX = 512;
const ORIGIN = /^(?!https?:\/\/$)[a-z][a-z\d+.-]*:\/\/(?:\[[\w:.%]+\]|[^\p{Cc} :/?#,%[\]\\^`{|}]*)(?::\d*)?$/iu;

/**
 * An origin of any scheme, in lower case and without its scheme's default port. Undefined for other text, such as
 * "null".
 */
export function parseOrigin(text: string): string | undefined {
  if (text.length > ORIGIN_LENGTH_MAX || !ORIGIN.test(text)) return undefined;
  const url = URL.parse(text);
  return (url === null ? text : `${url.protocol}//${url.host}`).toLowerCase();
}
