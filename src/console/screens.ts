/** All screens, in the order in which the page offers them. */

import type { ComponentType } from "preact";
import type { IconName } from "./parts/icons.tsx";
import { lazy } from "./parts/lazy.tsx";
import { Backups } from "./screens/backups.tsx";
import { History } from "./screens/history.tsx";
import { Keys } from "./screens/keys/mod.tsx";
import { Overview } from "./screens/overview.tsx";
import { Watch } from "./screens/watch.tsx";

const Access = lazy(async () => (await import("./screens/operating.ts")).Access);
const Namespaces = lazy(async () => (await import("./screens/operating.ts")).Namespaces);
const Leases = lazy(async () => (await import("./screens/operating.ts")).Leases);
const Metrics = lazy(async () => (await import("./screens/operating.ts")).Metrics);
const Requests = lazy(async () => (await import("./screens/operating.ts")).Requests);
const Space = lazy(async () => (await import("./screens/operating.ts")).Space);

export interface ScreenEntry {
  /** The screen's name in the URL, which is also the name of its icon. */
  readonly name: IconName;
  readonly title: string;
  /** Pressing "g" and then this key opens the screen. */
  readonly key: string;
  readonly Screen: ComponentType;
  /** Whether the screen starts a new group in the navigation. */
  readonly isApart?: boolean;
}

export const SCREENS: readonly ScreenEntry[] = [
  { name: "overview", title: "Overview", key: "o", Screen: Overview },
  { name: "keys", title: "Keys", key: "k", Screen: Keys, isApart: true },
  { name: "history", title: "History", key: "h", Screen: History },
  { name: "watch", title: "Watch", key: "w", Screen: Watch },
  { name: "leases", title: "Leases", key: "l", Screen: Leases },
  { name: "access", title: "Access", key: "a", Screen: Access, isApart: true },
  { name: "namespaces", title: "Namespaces", key: "n", Screen: Namespaces },
  { name: "space", title: "Space", key: "s", Screen: Space },
  { name: "requests", title: "Requests", key: "r", Screen: Requests },
  { name: "metrics", title: "Metrics", key: "m", Screen: Metrics },
  { name: "backups", title: "Backups", key: "b", Screen: Backups },
];
