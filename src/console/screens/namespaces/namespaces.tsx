import { keyBytes } from "../../../base/text/key_text.ts";
import { Namespaces as Service } from "../../../client/messages/mod.ts";
import { base64, type Commands, curlCall, keelson, word } from "../../parts/command.tsx";
import { Empty, Head } from "../../parts/screen.tsx";
import { route } from "../../route.ts";
import { who } from "../../session.ts";
import { NamespaceList } from "./namespace_list.tsx";
import { NamespaceView } from "./namespace_view.tsx";

export function Namespaces() {
  const { get } = route.value;
  const [name, child, after] = [get("name"), get("child"), get("after")];
  return (
    <>
      <Head title="Namespaces" commands={commandsOf(name)} />
      <div class="body">
        {!who.value!.is_admin
          ? (
            <Empty title="Namespaces need the root role">
              <p>Space shows the size of the keys that you may read.</p>
            </Empty>
          )
          : name === ""
          ? <NamespaceList />
          : <NamespaceView key={JSON.stringify([name, after])} name={name} child={child} after={after} />}
      </div>
    </>
  );
}

function commandsOf(name: string): Commands {
  // `keelson namespace get` decodes backslash escapes itself, so the shell must pass them on unchanged.
  const argument = name.includes("\\") ? `'${name.replaceAll("'", "'\\''")}'` : word(name);
  return {
    keelson: name === "" ? `${keelson()} namespace list` : `${keelson()} namespace get ${argument}`,
    curl: name === "" ? curlCall(Service.list, {}) : curlCall(Service.get, { name: base64(keyBytes(name)) }),
  };
}
