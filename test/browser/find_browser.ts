import process from "node:process";

/** The programs of each browser. The first is also its Debian package. */
const PROGRAMS = {
  CHROMIUM: ["chromium", "chromium-browser", "google-chrome", "google-chrome-stable"],
  FIREFOX: ["firefox-esr", "firefox"],
};

/** The path of a browser, which `variable` may name. Ends the process where there is none. */
export function findBrowser(variable: keyof typeof PROGRAMS = "CHROMIUM"): string {
  const named = process.env[variable];
  const programs = PROGRAMS[variable];
  const path = (named === undefined ? programs : [named]).map((name) => Bun.which(name)).find((path) => path !== null);
  if (path !== undefined) return path;
  console.error(
    named === undefined
      ? `${programs[0]} is missing: install it (on Debian: apt-get install ${
        programs[0]
      }), or set ${variable} to its path`
      : `${variable}=${named} cannot be executed`,
  );
  process.exit(1);
}
