/** The page around the screens. */

import { useEffect, useRef } from "preact/hooks";
import { followOverview, isMemberUnreachable, otherMembers, overview, overviewProblem } from "./cluster.ts";
import { ask, AskedQuestion } from "./parts/ask.tsx";
import { showCommands, ShownCommands } from "./parts/command.tsx";
import { drafts, dropDraft } from "./drafts.ts";
import { forgetKept } from "./kept.ts";
import { usePagePosition } from "./page_position.ts";
import { isQuotaLow } from "./parts/findings.tsx";
import { followedBy } from "./parts/format.ts";
import { Icon, Mark } from "./parts/icons.tsx";
import { dismissNotice, notify, ShownNotice } from "./parts/notice.tsx";
import { isUsingKeyboard, useShortcuts } from "./parts/shortcuts.ts";
import { isHelpShown, ShortcutHelp } from "./parts/shortcut_help.tsx";
import { switchTheme } from "./parts/theme.ts";
import { useEvery, useRunning } from "./parts/use_loaded.ts";
import { onReplaced } from "./replacement.ts";
import { go, href, push, replace, route } from "./route.ts";
import { isBackupBehind } from "./screens/backups.tsx";
import { searchAgain } from "./screens/keys/mod.tsx";
import { SCREENS } from "./screens.ts";
import { logOut, mayWrite, refreshWho, who } from "./session.ts";
import { isLoopbackHost } from "../base/addresses.ts";

const PERMISSIONS_REFRESH_MS = 5000;

onReplaced(() => {
  ask(undefined);
  dismissNotice();
  notify("The cluster's data has been replaced, as by a restore.");
});

export function Frame() {
  useRunning(followOverview, []);
  useEvery(PERMISSIONS_REFRESH_MS, refreshWho);
  const main = useRef<HTMLElement>(null);
  usePagePosition(main, route.value);
  const { screen } = route.value;
  const { title, Screen } = SCREENS.find(({ name }) => name === screen) ?? SCREENS[0];
  useEffect(() => {
    if (isUsingKeyboard() && document.activeElement === document.body) main.current!.focus();
  }, [screen]);
  useEffect(() => {
    // In a narrow window the navigation scrolls horizontally, so the current item may be out of view.
    document.querySelector(".nav [aria-current]")?.scrollIntoView({ block: "nearest", inline: "nearest" });
  }, [screen]);
  useEffect(() => void (document.title = `${title} · ${who.value?.member_name || "Keelson"}`), [title]);
  useShortcuts([
    { keys: "/", text: "Find a key", run: () => document.getElementById("find")?.focus() },
    { keys: "?", text: "Show this list", run: () => isHelpShown.value = true },
    { keys: "c", text: "Show the equivalent command", run: showCommands },
    { keys: "t", text: "Toggle light or dark theme", run: switchTheme },
    ...SCREENS.map(({ name, title, key }) => ({ keys: `g ${key}`, text: title, run: () => go(name) })),
  ]);
  return (
    <div class="frame">
      <Top />
      <Bar />
      <nav class="nav" aria-label="Screens">
        <ul>
          {SCREENS.map(({ name, title, isApart }) => (
            <li key={name} class={isApart ? "apart" : ""}>
              <a href={href(name)} aria-current={name === screen ? "page" : undefined}>
                <Icon name={name} />
                {title}
              </a>
            </li>
          ))}
        </ul>
      </nav>
      <main class="main" id="main" ref={main} tabIndex={-1}>
        <Screen key={screen} />
      </main>
      <AskedQuestion />
      <ShownCommands />
      <ShortcutHelp />
      <ShownNotice />
    </div>
  );
}

function Top() {
  const { get } = route.value;
  const user = who.value?.user ?? "";
  // A search adds one entry to the browser's history, however many keystrokes it takes.
  const navigate = get("find") !== "" && get("key") === "" ? replace : push;
  return (
    <header class="top">
      <a class="brand" href={href("overview")}>
        <Mark size={20} />
        <span class="cut">{who.value?.member_name || "Keelson"}</span>
      </a>
      <div class="find" role="search">
        <Icon name="find" />
        <input
          id="find"
          type="search"
          aria-label="Find a key"
          placeholder="Find a key"
          autocomplete="off"
          spellcheck={false}
          value={get("find")}
          onInput={(event) => navigate("keys", { find: event.currentTarget.value, values: get("values") })}
          onKeyDown={(event) => {
            if (event.key === "Escape") event.currentTarget.blur();
            if (event.key !== "Enter" && event.key !== "ArrowDown") return;
            event.preventDefault();
            if (event.key === "Enter") searchAgain();
            document.querySelector<HTMLElement>(".rows")?.focus();
          }}
        />
        <kbd aria-hidden="true">/</kbd>
      </div>
      <button type="button" class="plain icon optional" aria-label="Toggle light or dark theme" onClick={switchTheme}>
        <Icon name="theme" />
      </button>
      <DraftLink />
      {!mayWrite.value && <span class="tag">Read only</span>}
      {user !== "" && (
        <>
          <span class="cut user" title={user}>{user}</span>
          <button type="button" class="plain" onClick={signOut}>Sign out</button>
        </>
      )}
    </header>
  );
}

/** Links to an unsaved draft that is not currently shown. */
function DraftLink() {
  const { screen, get, getKey } = route.value;
  const hidden = drafts.value.filter(({ name, base }) =>
    screen !== "keys" || (base === undefined ? get("new") === "" : getKey("key") !== name || get("revision") !== "")
  );
  if (hidden.length === 0) return null;
  const [{ name, base }] = hidden;
  return (
    <a class="tag warn" title={name} href={href("keys", base === undefined ? { new: "1" } : { key: name })}>
      {hidden.length === 1 ? "Unsaved draft" : `${hidden.length} unsaved drafts`}
    </a>
  );
}

function signOut(): void {
  const run = async () => {
    drafts.value.forEach(dropDraft);
    dismissNotice();
    forgetKept();
    await logOut();
  };
  if (drafts.value.length === 0) return void run();
  const text = `Your changes to ${drafts.value.map(({ name }) => name).join(", ")} have not been saved.`;
  ask({ title: "Discard your drafts?", text, action: "Discard and sign out", run });
}

/** A one-line banner with the most urgent problem, if there is one. */
function Bar() {
  if (overviewProblem.value !== "") {
    return (
      <p class="bar bad" role="alert">
        <Icon name="bad" />
        <span>
          {followedBy(overviewProblem.value, "What is shown may be out of date.")}
          {isMemberUnreachable.value && otherMembers.value.map(({ name, url }, index) => (
            <span key={url}>
              {index === 0 ? " Continue at " : ", "}
              <a href={`${url}/console/${route.value.hash}`}>{name}</a>
            </span>
          ))}
        </span>
      </p>
    );
  }
  const state = overview.value;
  if (state === undefined) return null;
  if (!state.is_serving) {
    return banner("bad", "The cluster has no leader, so writes are unavailable.", "overview");
  }
  if (state.quota?.is_alarm_raised) {
    return isQuotaLow()
      ? banner("bad", "The quota is exceeded, so writes are rejected.", "space", "Free up space")
      : banner("bad", "Writes are rejected until the alarm NOSPACE is disarmed.", "space");
  }
  // The Overview screen already shows this summary.
  if (!state.is_healthy && route.value.screen !== "overview") {
    return (
      <p class="bar" role="status">
        <Icon name="warn" />
        <span>
          {state.summary}. <a href={href("overview")}>Details</a>
        </span>
      </p>
    );
  }
  if (state.backup?.is_foreign) return banner("warn", "This cluster stores no backup.", "backups");
  if (state.backup !== undefined && isBackupBehind(state.backup)) {
    return banner("warn", "The backup is behind.", "backups");
  }
  if (who.value?.is_access_control_enabled === false && !isLoopbackHost(location.hostname)) {
    return banner("warn", "Any client that can reach this port can read all keys.", "access", "Enable authentication");
  }
  return null;
}

/** A banner that links to the screen with more about its problem. */
function banner(kind: "bad" | "warn", text: string, screen: string, linkText = "Details") {
  return (
    <p class={kind === "bad" ? "bar bad" : "bar"} role={kind === "bad" ? "alert" : "status"}>
      <Icon name={kind} />
      {text} <a href={href(screen)}>{linkText}</a>
    </p>
  );
}
