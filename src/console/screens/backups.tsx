import { type Signal, signal } from "@preact/signals";
import { useState } from "preact/hooks";
import type { Backup } from "../../client/messages/mod.ts";
import { BACKUP_LAG_WARNING_MS } from "../../base/limits.ts";
import { overview, overviewProblem } from "../cluster.ts";
import { Kept } from "../kept.ts";
import { word } from "../parts/command.tsx";
import { FindingCard } from "../parts/findings.tsx";
import { ago, counted, duration, time } from "../parts/format.ts";
import { Icon } from "../parts/icons.tsx";
import { Empty, Fact, Head, Problem } from "../parts/screen.tsx";

/**
 * The backup is behind if its latest restorable time is older than this, as in the alert KeelsonBackupNotRestorable.
 */
const RESTORABLE_AGE_MS_MAX = 600_000;
/**
 * The count of failures includes those that a retry has overcome, so it matters only together with a lag beyond the
 * default --backup-interval. A longer interval can cause that lag too, so the bar on every screen ignores this limit.
 */
const FAILING_LAG_MS = 15_000;

/** The verdicts for the findings that last until an operator acts, by their codes. The first that applies is shown. */
const FAULTS: Readonly<Record<string, string>> = {
  BACKUP_NOT_OWNED: "Nothing is being stored: another cluster or history owns the backup",
  BACKUP_SCATTERED: "The members do not share the backup's directory",
  BACKUP_VANISHED: "The earlier backup was deleted",
};

/** Returns the flags that read the backup. They have placeholders for non-administrators, who are told no paths. */
function fromFlag(): string {
  const { location, key_file: keyFile } = overview.value?.backup ?? {};
  return `--from ${word(location || "BACKUP_URL")}${keyFile ? ` --backup-key-file ${word(keyFile)}` : ""}`;
}

export function Backups() {
  const state = overview.value;
  const commands = {
    keelson: `keelson backup list ${fromFlag()}\nkeelson backup verify ${fromFlag()}`,
    curl: `curl -s ${location.origin}/metrics | grep ^keelson_backup`,
  };
  return (
    <>
      <Head title="Backups" commands={commands} />
      <div class="body">
        {state === undefined
          ? <p class="quiet">Loading</p>
          : state.backup === undefined
          ? <NoBackup />
          : <BackupView backup={state.backup} />}
      </div>
    </>
  );
}

function NoBackup() {
  const isAllKnown = overview.value!.members.every((member) => member.is_up);
  return (
    <Empty title={isAllKnown ? "No member keeps a backup" : "No reachable member keeps a backup"}>
      <p>
        With this flag on every member, each change is stored within seconds, and any moment within the retention period
        can be restored:
      </p>
      <pre class="code" tabIndex={0}>keelson --backup-to s3://bucket/folder</pre>
      <p class="quiet">
        A backup by <code>keelson backup run</code> is not shown here. Check it with <code>keelson backup list</code>.
      </p>
    </Empty>
  );
}

function isFailing(backup: Backup): boolean {
  return backup.failure_count > 0n && (backup.first_ms === 0n || backup.lag_ms >= FAILING_LAG_MS);
}

export function isBackupBehind(backup: Backup): boolean {
  const { first_ms: firstMs, lag_ms: lagMs, restorable_ms: restorableMs, failure_count: failureCount } = backup;
  return (firstMs === 0n && failureCount > 0n) || lagMs >= BACKUP_LAG_WARNING_MS ||
    (restorableMs > 0n && Date.now() - Number(restorableMs) > RESTORABLE_AGE_MS_MAX);
}

function BackupView({ backup }: { readonly backup: Backup }) {
  const { first_ms: firstMs, base_ms: baseMs, verified_ms: verifiedMs, restorable_ms: restorableMs, timeline } = backup;
  const isLate = !backup.is_foreign && (isBackupBehind(backup) || isFailing(backup));
  const { members, findings } = overview.value!;
  const keeper = members.find(({ backup: own }) => own?.is_on_duty && own.restorable_ms === restorableMs)?.name;
  const faults = Object.keys(FAULTS).map((code) => findings.filter((one) => one.code === code))
    .filter((group) => group.length > 0);
  const isBad = isLate || faults.length > 0 || overviewProblem.value !== "";
  return (
    <>
      <div class="section">
        <p class={`verdict ${isBad ? "bad" : firstMs > 0n ? "good" : ""}`} role="status">
          {(isBad || firstMs > 0n) && <Icon name={isBad ? "bad" : "good"} />}
          {overviewProblem.value !== "" && "Last known state: "}
          {faults.length > 0 && !isLate ? FAULTS[faults[0][0].code] : verdictOf(backup, isLate)}
        </p>
        {faults.length > 0 && (
          <ul class="findings">{faults.map((group) => <FindingCard key={group[0].code} group={group} />)}</ul>
        )}
        {isLate
          ? (
            <p>
              The server log of {keeper ?? "the members"}{" "}
              has the cause. Nothing is lost while the members keep their disks.
            </p>
          )
          : keeper !== undefined && !backup.is_foreign && (
            <p class="quiet">
              Stored by {keeper}
              {timeline !== "" && ` in timeline ${timeline}`}.{members.length > 1 &&
                " Another member takes over if it stops."}
            </p>
          )}
        {backup.location !== "" && (
          <p class="wrap">
            Location: <code>{backup.location}</code>
          </p>
        )}
      </div>
      {firstMs > 0n && (
        <>
          <dl class="figures">
            <Fact name="Restorable up to" note={time(restorableMs)}>{ago(restorableMs)}</Fact>
            <Fact name="Timeline reaches back" note={time(firstSecondOf(backup))}>
              {duration((Date.now() - Number(firstMs)) / 1000)}
            </Fact>
            <Fact name="Last base" note={time(baseMs)}>{ago(baseMs)}</Fact>
            <Fact name="Verified base" note="A new result of keelson backup verify shows within 10 minutes">
              {verifiedMs === 0n ? "None recorded" : `From ${ago(verifiedMs)}`}
            </Fact>
          </dl>
          {restorableMs > 0n && <Restore key={timeline} backup={backup} />}
        </>
      )}
    </>
  );
}

function verdictOf(backup: Backup, isLate: boolean): string {
  const { is_on_duty: isOnDuty, first_ms: firstMs, lag_ms: lagMs, restorable_ms: restorableMs } = backup;
  const lag = duration(Number(lagMs) / 1000);
  if (isFailing(backup)) {
    const state = firstMs === 0n ? "Nothing is being stored" : `Changes of the last ${lag} are not stored`;
    return `${state}: ${counted(backup.failure_count, "attempt has", "attempts have")} failed`;
  }
  if (isLate && lagMs < BACKUP_LAG_WARNING_MS) return `The backup was last confirmed ${ago(restorableMs)}`;
  if (isLate) return `Changes of the last ${lag} are not stored`;
  if (!isOnDuty) return "No reachable member is storing the backup";
  if (firstMs === 0n) {
    return backup.is_empty ? "Waiting for the first base" : "The state of the backup is not known yet";
  }
  return lagMs < 1000n ? "Every change is stored" : `Every change is stored, except for the last ${lag}`;
}

/** Returns the first whole second that the timeline can restore, since the page shows and takes no milliseconds. */
function firstSecondOf({ first_ms: firstMs }: Backup): number {
  return Math.ceil(Number(firstMs) / 1000) * 1000;
}

const typedTimes = new Kept<Signal<string | undefined>>(1);

/** Shows the restore command for a local time that the user picks. */
function Restore({ backup }: { readonly backup: Backup }) {
  const restorableMs = Number(backup.restorable_ms);
  // Only the latest time is known to be restorable, since a timeline may have gaps. It is kept to the millisecond,
  // because a new backup may not reach back to the start of that second.
  const [suggestedMs, setSuggestedMs] = useState(restorableMs);
  const typed = typedTimes.get("", () => signal(undefined));
  const moment = new Date(typed.value ?? suggestedMs);
  const isTime = !Number.isNaN(moment.getTime());
  const chooseLatest = () => {
    typed.value = undefined;
    setSuggestedMs(restorableMs);
  };
  return (
    <section class="section" aria-labelledby="restore">
      <h2 id="restore">Restore a moment</h2>
      <div class="tools">
        <label class="check">
          As it was at
          <input
            type="datetime-local"
            step={1}
            value={typed.value ?? localText(suggestedMs)}
            onInput={(event) => typed.value = event.currentTarget.value}
          />
        </label>
        <button type="button" onClick={chooseLatest}>Latest</button>
      </div>
      {typed.value !== undefined && moment.getTime() < backup.first_ms && (
        <Problem
          text={`This timeline begins at ${time(firstSecondOf(backup))}. Only an earlier one can restore that time.`}
        />
      )}
      {moment.getTime() > restorableMs && (
        <Problem text={`The backup is restorable only up to ${time(restorableMs)}.`} />
      )}
      {isTime && (
        <pre class="code" tabIndex={0}>
          keelson backup restore {fromFlag()} --to-time {moment.toISOString().replace(".000", "")} --dry-run
        </pre>
      )}
      <p class="quiet">
        This reports what would be restored, and writes nothing. Replace <code>--dry-run</code> with{" "}
        <code>--data-dir restored</code>{" "}
        to create the data directory of a new member. This cluster is not affected. For an object store, the command
        needs the same environment variables as the members.
      </p>
    </section>
  );
}

/** Formats a time for a datetime-local input, in the browser's time zone: "2026-12-24T19:10:25". */
function localText(timeMs: number): string {
  const date = new Date(timeMs);
  return new Date(timeMs - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
}
