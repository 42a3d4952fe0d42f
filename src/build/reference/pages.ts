import { clientPage } from "./client_page.ts";
import { commandsPage } from "./commands_page.ts";
import { conditionsPage } from "./conditions_page.ts";
import { errorsPage } from "./errors_page.ts";
import { methodsPage } from "./methods_page.ts";
import { metricsPage } from "./metrics_page.ts";
import { settingsPage } from "./settings_page.ts";

const NOTE = "<!-- Made by `npm run generate:reference` from the tables of the code. -->\n\n";

/**
 * Generates the pages of docs/reference, by file name. `contracts` has the texts of the .proto files, and
 * `declarations` the texts of the client's .d.ts files, by module.
 */
export function referencePages(
  contracts: readonly string[],
  declarations: ReadonlyMap<string, string>,
): Map<string, string> {
  const pages = {
    "flags.md": settingsPage(),
    "commands.md": commandsPage(),
    "api.md": methodsPage(contracts),
    "client.md": clientPage(declarations),
    "errors.md": errorsPage(),
    "conditions.md": conditionsPage(),
    "metrics.md": metricsPage(),
  };
  return new Map(Object.entries(pages).map(([name, text]) => [name, NOTE + text]));
}
