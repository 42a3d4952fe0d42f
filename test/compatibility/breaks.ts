/**
 * The intended breaks: whatever the manual of the last release shows, and today's Keelson no longer does. Each has an
 * entry under "Breaks" in the changelog, with its gain and its upgrade step. A release empties this list.
 */

export interface Break {
  /** The bold sentence that begins its entry in the changelog. */
  readonly title: string;
  /** The names of the released reference that are gone, as manual.sweep.test.ts prints them. */
  readonly removed?: readonly string[];
  /** The upgrade step, applied to the examples of the released guides so that they work again. */
  readonly edits?: readonly Edit[];
}

/** Replaces every occurrence of `from` in a file of the last release, such as "docs/start.md". */
export interface Edit {
  readonly page: string;
  readonly from: string;
  readonly to: string;
}

export const BREAKS: readonly Break[] = [
  {
    title: "`Inspect.Overview` reports a member's problems only as conditions.",
    removed: [
      "condition EARLIER_WAIT",
      "field keelson.v1.Autopilot.refusal",
      "field keelson.v1.MemberState.capacity_errors",
      "field keelson.v1.MemberState.disk_error",
      "field keelson.v1.MemberState.fork_errors",
      "field keelson.v1.MemberState.is_damaged",
    ],
  },
  { title: "The chart applies a `terminationGracePeriodSeconds` of 604800." },
  { title: "A member refuses a CA bundle that ends within a certificate." },
  { title: "On Linux, the executable calls `memfd_create`." },
  { title: "Commands refuse a doubtful target that they only warned of." },
  { title: "`export` replaces a JSON export only with `--force`." },
  { title: "A page's write can fail just after another member has crashed." },
  { title: "`keelson put` refuses arguments after the value." },
  { title: "`history` covers the Secrets of Kubernetes." },
  { title: "`namespace create --role` refuses a prefix that has history but no current key." },
  { title: "An empty member reads its backup before it founds a cluster." },
  { title: "An unrelated timeline neither replaces nor expires an older one." },
  { title: "`recover` uses the member's own backup." },
  { title: "`backup run` refuses a data directory in which it cannot record the backup." },
  { title: "`backup verify` fails if the backup ends more than 15 minutes ago." },
  { title: "A backup or a WAL that lacks its end is refused." },
  { title: "`keelson lock` passes signals on, and its command does not outlive it." },
  { title: "`status` exits with 1 while the WALs of a quorum are stalled." },
  { title: "`keelson snapshot restore` raises the revision, compacts, and gives the cluster a new ID." },
  { title: "`recover` and `backup restore` raise the revision by the clock." },
  { title: "A watch from another history is cancelled as compacted." },
  {
    title: "Access settings are enforced while authentication is disabled.",
    removed: ["condition GUESTS_UNRESTRICTED", "condition OIDC_UNENFORCED"],
  },
  { title: "Front threads are the default.", removed: ["condition FRONT_THREADS_UNUSED"] },
  { title: "An empty or overridden protection is an error." },
  { title: "A misplaced protection is an error." },
  { title: "Founding a cluster on a network address that Keelson chose takes a credential." },
  { title: "What leaves the users file is revoked." },
  { title: "The users file refuses an empty prefix." },
  { title: "A watch ends with its OIDC token." },
  { title: "A revoked credential ends its open calls and connections." },
];
