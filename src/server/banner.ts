/** A few lines for a user who starts a member by hand. */

import { resolve } from "node:path";
import { ETCD_VERSION, KEELSON_VERSION } from "../base/version.ts";
import type { Config } from "../config/mod.ts";
import { typedCommand } from "../io/system/mod.ts";

export function bannerText(config: Config, isColoured: boolean): string {
  const bold = (text: string) => isColoured ? `\x1b[1m${text}\x1b[0m` : text;
  const urls = [...config.listenClientUrls, ...config.listenClientHttpUrls].map((url) => url.text);
  const url = config.listenClientUrls[0].text;
  const endpoint = url === "http://localhost:2379" || url === "http://127.0.0.1:2379" ? "" : ` --endpoints ${url}`;
  // With --listen-client-http-urls, only those serve HTTP.
  const httpUrls = config.listenClientHttpUrls.length > 0 ? config.listenClientHttpUrls : config.listenClientUrls;
  const page = httpUrls.find(({ scheme }) => scheme.startsWith("http"))?.text
    .replace(/\/\/(?:0\.0\.0\.0|\[::\]):/, "//localhost:");
  const command = typedCommand();
  const lines = [
    "",
    `  ${bold("Keelson")} ${KEELSON_VERSION}, compatible with etcd ${ETCD_VERSION}`,
    `  data     ${resolve(config.dataDir)}`,
    `  clients  ${urls.join(", ")}`,
    ...page === undefined || config.console === "off" ? [] : [`  console  ${page}/console/`],
    `  try      ${command} put${endpoint} greeting hello`,
    `           ${command} watch${endpoint} greeting`,
    "",
  ];
  return lines.map((line) => `${line}\n`).join("");
}
