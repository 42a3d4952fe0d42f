/**
 * What can happen to a deployment. An event does what a machine, a client or an operator may do, and knows nothing of the
 * events that it overlaps with. It takes no step that the manual says may lose data, unless the command says what.
 */
import { CLIENT_EVENTS } from "./clients.ts";
import { DISASTER_EVENTS } from "./disasters.ts";
import type { Event } from "./event.ts";
import { GUEST_EVENTS } from "./guests.ts";
import { MACHINE_EVENTS } from "./machines.ts";
import { MAINTENANCE_EVENTS } from "./maintenance.ts";
import { MEMBERSHIP_EVENTS } from "./membership.ts";
import { OLD_DISK_EVENTS } from "./old_disks.ts";
import { PREFIX_EVENTS } from "./prefixes.ts";

export type { Event };

export const EVENTS: readonly Event[] = [
  ...MACHINE_EVENTS,
  ...CLIENT_EVENTS,
  ...MAINTENANCE_EVENTS,
  ...GUEST_EVENTS,
  ...MEMBERSHIP_EVENTS,
  ...OLD_DISK_EVENTS,
  ...DISASTER_EVENTS,
  ...PREFIX_EVENTS,
];
