/** The part of the Requests screen that shows what `keelson clients` shows. */

import { utf8 } from "../../base/bytes.ts";
import { clientFilter, clientListing, type ClientTable, clientTables } from "../../client/inspect/mod.ts";
import { Inspect } from "../../client/messages/mod.ts";
import { counted } from "../parts/format.ts";
import { shownKey } from "../parts/names.ts";
import { CommittedInput, Problem, Table } from "../parts/screen.tsx";
import { useLoaded } from "../parts/use_loaded.ts";
import { replace, route } from "../route.ts";
import { etcd } from "../session.ts";

const REFRESH_MS = 5000;
/** The rows of one table that are drawn. Each member may report a thousand. */
const ROWS_MAX = 500;
const NARROWING = "Name a user or an address to see them.";

export function Clients() {
  const filter = route.value.get("filter");
  const read = async (signal: AbortSignal) => clientListing(await etcd.call(Inspect.clients, { filter }, { signal }));
  const { value: listing, problem } = useLoaded(read, [filter], REFRESH_MS);
  return (
    <div class="body">
      <label class="field">
        <span>Only this user, certificate name or address</span>
        <CommittedInput
          class="mono"
          value={filter}
          spellcheck={false}
          onCommit={(typed) => replace("requests", { view: "clients", filter: clientFilter(typed) })}
        />
      </label>
      <Problem text={problem} />
      {listing === undefined ? problem === "" && <p class="quiet">Asking the members</p> : (
        <>
          <Missing
            text="Missing: the clients of these members, which are down, or run etcd or an older Keelson"
            names={listing.unheardMembers}
          />
          <Missing
            text="Missing: some clients of these members, since a thread did not respond"
            names={listing.partialMembers}
          />
          {listing.omittedCount > 0 && (
            <p class="quiet">Not listed: {counted(listing.omittedCount, "more connection")}. {NARROWING}</p>
          )}
          {clientTables(listing).map((table) => <Section key={table.label} {...table} />)}
          <p class="quiet small">A refused certificate is not verified, so its fields prove nothing.</p>
        </>
      )}
    </div>
  );
}

function Missing({ text, names }: { readonly text: string; readonly names: readonly string[] }) {
  return <Problem text={names.length === 0 ? "" : `${text}: ${names.map(cellText).join(", ")}.`} />;
}

function Section({ label, titles, rows }: ClientTable) {
  return (
    <section class="section">
      <h2>{label}</h2>
      {rows.length === 0 ? <p class="quiet">None</p> : (
        <Table label={label} titles={titles.map(headOf)} heads={null}>
          {rows.slice(0, ROWS_MAX).map((cells, row) => (
            <tr key={row}>{cells.map((cell, i) => <td key={i} class="mono">{cellText(cell)}</td>)}</tr>
          ))}
        </Table>
      )}
      {rows.length > ROWS_MAX && (
        <p class="quiet">Not shown: {counted(rows.length - ROWS_MAX, "more row")}. {NARROWING}</p>
      )}
    </section>
  );
}

function headOf(title: string): string {
  return title === "ca" ? "CA" : title[0].toUpperCase() + title.slice(1);
}

/** A client chooses its own name, which may contain any character. */
function cellText(text: string): string {
  return text === "" ? "-" : shownKey(utf8(text));
}
