const SECOND_MS = 1000;
const DAY_SECONDS = 86_400;
/** The number of days in 400 years, after which the Gregorian calendar repeats. */
const ERA_DAYS = 146_097;
/** Days from 1 March of the year 0 to 1970. */
const EPOCH_DAYS = 719_468;

/** Formats Unix milliseconds as RFC 3339, to the second: "2026-12-17T10:41:00Z". */
export function timeText(ms: number): string {
  const seconds = Math.floor(ms / SECOND_MS);
  const days = Math.floor(seconds / DAY_SECONDS) + EPOCH_DAYS;
  const ofDay = seconds - (days - EPOCH_DAYS) * DAY_SECONDS;
  // Years begin in March here, so that the leap day is the last day of a year.
  const era = Math.floor(days / ERA_DAYS);
  const ofEra = days - era * ERA_DAYS;
  const yearOfEra = Math.floor(
    (ofEra - Math.floor(ofEra / 1460) + Math.floor(ofEra / 36_524) - Math.floor(ofEra / (ERA_DAYS - 1))) / 365,
  );
  const ofYear = ofEra - (365 * yearOfEra + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100));
  const shifted = Math.floor((5 * ofYear + 2) / 153);
  const day = ofYear - Math.floor((153 * shifted + 2) / 5) + 1;
  const month = shifted < 10 ? shifted + 3 : shifted - 9;
  const year = yearOfEra + era * 400 + (month <= 2 ? 1 : 0);
  const two = (value: number) => String(value).padStart(2, "0");
  const time = [ofDay / 3600, ofDay / 60 % 60, ofDay % 60].map((value) => two(Math.floor(value))).join(":");
  return `${String(year).padStart(4, "0")}-${two(month)}-${two(day)}T${time}Z`;
}
