/**
 * The console: a page that shows a cluster, and changes what the caller's roles allow. A client like any other: it talks
 * through src/client, and what it needs beyond etcd's API is public as keelson.v1.Inspect.
 *
 * Invariants
 * 1. Nothing is written inline and no data becomes HTML: the page's content policy has no exceptions.
 * 2. Every change of a key is a transaction that fails if another client was faster.
 * 3. A list draws the rows that are seen and loads pages of it, so its length does not matter.
 *
 * Read in this order: route, session, cluster, frame; screens/ and, as they need them, parts/.
 */

import { render } from "preact";
import { useEffect, useState } from "preact/hooks";
import { Frame } from "./frame.tsx";
import { Problem } from "./parts/screen.tsx";
import { applyTheme } from "./parts/theme.ts";
import { SignIn } from "./screens/sign_in.tsx";
import { begin, explain, mustLogIn, who } from "./session.ts";

function Console() {
  const [problem, setProblem] = useState("");
  useEffect(() => {
    const open = () => void begin().catch((error) => setProblem(explain(error)));
    open();
    // A link that is pasted into this tab does not load the page again.
    addEventListener("hashchange", () => location.hash.startsWith("#link=") && open());
  }, []);
  if (who.value === undefined) {
    return (
      <main class="gate">
        <Problem text={problem} />
      </main>
    );
  }
  return mustLogIn.value ? <SignIn /> : <Frame key={who.value.user} />;
}

applyTheme();
render(<Console />, document.body);
