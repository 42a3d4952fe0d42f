/** Where commands find their contexts. Members know these names too, since they suggest commands. */

/** Names the context of a shell, in place of the current one. */
export const CONTEXT_VARIABLE = "KEELSON_CONTEXT";

/** Returns the path of the user's contexts, or undefined if the environment names no home directory. */
export function contextsPath(environment: Readonly<Record<string, string | undefined>>): string | undefined {
  const { XDG_CONFIG_HOME, APPDATA, HOME } = environment;
  const directory = XDG_CONFIG_HOME || APPDATA || (HOME && `${HOME}/.config`);
  return directory ? `${directory}/keelson/contexts.json` : undefined;
}
