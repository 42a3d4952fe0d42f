/**
 * Compares the marks of a cluster in the form in which clients hold them (frozen): for each initial member, four digits
 * of its ID and eight of the random mark that it drew at its first start, joined by dots.
 *
 * A cluster that is wiped reuses its ID and its revisions, but its members draw new marks. A member may know only some
 * of the marks, and a cluster that etcd founded has none.
 */

/** With this metadata, a stream of etcd's Watch begins with the marks: see keelson.v1.WatchResponse. */
export const MARKS_METADATA = "keelson-marks";

/** The first byte of a message with the cluster's marks. A response of etcd's Watch never begins with it. */
export const MARKS_TAG = 0x2a;

/** The number of digits of a member's ID that precede its mark. */
export const MEMBER_DIGITS = 4;
const MARK_DIGITS = 8;

/** Abbreviates each mark. `marks` maps hexadecimal member IDs to marks. */
export function shortMarks(marks: Readonly<Record<string, string>>): string[] {
  return Object.entries(marks)
    .map(([member, mark]) => member.padStart(MEMBER_DIGITS, "0").slice(-MEMBER_DIGITS) + mark.slice(0, MARK_DIGITS));
}

export function marksText(marks: Readonly<Record<string, string>>): string {
  return shortMarks(marks).join(".");
}

/**
 * Returns "different" if one member has two marks, which proves two clusters. Otherwise returns "same" if the two share
 * a mark or neither has any, and "unknown" if they do not.
 */
export function compareMarks(first: string, second: string): "same" | "different" | "unknown" {
  const known = first.split(".");
  const others = second.split(".");
  const contradicts = (mark: string): boolean =>
    mark !== "" && !known.includes(mark) && known.some((own) => own.startsWith(mark.slice(0, MEMBER_DIGITS)));
  if (others.some(contradicts)) return "different";
  return others.some((mark) => known.includes(mark)) ? "same" : "unknown";
}
