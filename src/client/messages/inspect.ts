/** What a console needs to know: keelson.v1.Inspect. */

import { KeyValue } from "./kv.ts";
import {
  bool,
  bytes,
  double,
  enumeration,
  float,
  int32,
  int64,
  message,
  type Of,
  repeated,
  schema,
  string,
  uint64,
} from "./schema.ts";

export const WhoAmIRequest = schema("WhoAmIRequest", () => ({}));
export type WhoAmIRequest = Of<typeof WhoAmIRequest>;

export const WhoAmIResponse = schema("WhoAmIResponse", () => ({
  user: string(1),
  is_access_control_enabled: bool(2),
  is_admin: bool(3),
  console_mode: enumeration(4),
  version: string(5),
  etcd_version: string(6),
  cluster_id: uint64(7),
  member_id: uint64(8),
  member_name: string(9),
  roles: repeated(string(10)),
}));
export type WhoAmIResponse = Of<typeof WhoAmIResponse>;

export const OverviewRequest = schema("OverviewRequest", () => ({}));
export type OverviewRequest = Of<typeof OverviewRequest>;

export const Backup = schema("Backup", () => ({
  is_on_duty: bool(1),
  first_ms: int64(2),
  lag_ms: int64(3),
  base_ms: int64(4),
  verified_ms: int64(5),
}));
export type Backup = Of<typeof Backup>;

export const MemberState = schema("MemberState", () => ({
  member_id: uint64(1),
  name: string(2),
  role: enumeration(3),
  is_up: bool(4),
  problem: string(5),
  client_urls: repeated(string(6)),
  is_learner: bool(7),
  version: string(8),
  is_keelson: bool(9),
  entries_behind: int64(10),
  sync_p99_ms: double(11),
  data_size: int64(12),
  file_size: int64(13),
  memory_size: int64(14),
  calls_per_second: double(15),
  certificate_end_ms: int64(16),
  start_ms: int64(17),
  leader_id: uint64(18),
  commit_index: int64(19),
  applied_index: int64(20),
  quota_size: int64(21),
  backup: message(22, () => Backup),
}));
export type MemberState = Of<typeof MemberState>;

export const Finding = schema("Finding", () => ({
  severity: enumeration(1),
  what: string(2),
  remedy: string(3),
  member_id: uint64(4),
  about: string(5),
}));
export type Finding = Of<typeof Finding>;

export const Quota = schema("Quota", () => ({
  limit: int64(1),
  used: int64(2),
  leases: int64(3),
  is_alarm_raised: bool(4),
}));
export type Quota = Of<typeof Quota>;

export const OverviewResponse = schema("OverviewResponse", () => ({
  members: repeated(message(1, () => MemberState)),
  findings: repeated(message(2, () => Finding)),
  quota: message(3, () => Quota),
  backup: message(4, () => Backup),
  summary: string(5),
  is_serving: bool(6),
  cluster_id: uint64(7),
  revision: int64(8),
  compact_revision: int64(9),
  key_count: int64(10),
}));
export type OverviewResponse = Of<typeof OverviewResponse>;

export const ListFolderRequest = schema("ListFolderRequest", () => ({
  prefix: bytes(1),
  delimiter: bytes(2),
  after: bytes(3),
  limit: int64(4),
  revision: int64(5),
}));
export type ListFolderRequest = Of<typeof ListFolderRequest>;

export const Item = schema("Item", () => ({
  name: bytes(1),
  key_count: int64(2),
  key: message(3, () => KeyValue),
  value_size: int64(4),
}));
export type Item = Of<typeof Item>;

export const ListFolderResponse = schema("ListFolderResponse", () => ({
  items: repeated(message(1, () => Item)),
  more: bool(2),
  revision: int64(3),
  key_count: int64(4),
}));
export type ListFolderResponse = Of<typeof ListFolderResponse>;

export const HistoryRequest = schema("HistoryRequest", () => ({
  key: bytes(1),
  before_revision: int64(2),
  limit: int64(3),
}));
export type HistoryRequest = Of<typeof HistoryRequest>;

export const Change = schema("Change", () => ({
  kv: message(1, () => KeyValue),
  is_delete: bool(2),
  time_ms: int64(3),
}));
export type Change = Of<typeof Change>;

export const HistoryResponse = schema("HistoryResponse", () => ({
  changes: repeated(message(1, () => Change)),
  compact_revision: int64(2),
  more: bool(3),
}));
export type HistoryResponse = Of<typeof HistoryResponse>;

export const SearchRequest = schema("SearchRequest", () => ({
  prefix: bytes(1),
  text: bytes(2),
  in_values: bool(3),
  limit: int64(4),
}));
export type SearchRequest = Of<typeof SearchRequest>;

export const Match = schema("Match", () => ({
  key: message(1, () => KeyValue),
  value_size: int64(2),
  excerpt: bytes(3),
  excerpt_offset: int64(4),
}));
export type Match = Of<typeof Match>;

export const SearchResponse = schema("SearchResponse", () => ({
  matches: repeated(message(1, () => Match)),
  searched_keys: int64(2),
  total_keys: int64(3),
  is_done: bool(4),
  more: bool(5),
}));
export type SearchResponse = Of<typeof SearchResponse>;

export const SpaceRequest = schema("SpaceRequest", () => ({
  prefix: bytes(1),
  delimiter: bytes(2),
  limit: int64(3),
}));
export type SpaceRequest = Of<typeof SpaceRequest>;

export const Use = schema("Use", () => ({
  name: bytes(1),
  is_folder: bool(2),
  key_count: int64(3),
  old_revision_count: int64(4),
  live_size: int64(5),
  history_size: int64(6),
}));
export type Use = Of<typeof Use>;

export const SpaceResponse = schema("SpaceResponse", () => ({
  uses: repeated(message(1, () => Use)),
  total: message(2, () => Use),
  counted_revisions: int64(3),
  total_revisions: int64(4),
  is_done: bool(5),
}));
export type SpaceResponse = Of<typeof SpaceResponse>;

export const SlowCallsRequest = schema("SlowCallsRequest", () => ({}));
export type SlowCallsRequest = Of<typeof SlowCallsRequest>;

export const Phases = schema("Phases", () => ({
  queue_ms: double(1),
  disk_ms: double(2),
  quorum_ms: double(3),
  apply_ms: double(4),
  sending_ms: double(5),
}));
export type Phases = Of<typeof Phases>;

export const SlowCall = schema("SlowCall", () => ({
  time_ms: int64(1),
  method: string(2),
  key: bytes(3),
  range_end: bytes(4),
  user: string(5),
  phases: message(6, () => Phases),
  duration_ms: double(7),
  request_size: int64(8),
  response_size: int64(9),
  remote: string(10),
  code: int32(11),
}));
export type SlowCall = Of<typeof SlowCall>;

export const SeriesRequest = schema("SeriesRequest", () => ({
  is_day: bool(1),
  member_id: uint64(2),
}));
export type SeriesRequest = Of<typeof SeriesRequest>;

export const Line = schema("Line", () => ({
  name: string(1),
  member_id: uint64(2),
  values: repeated(float(3)),
}));
export type Line = Of<typeof Line>;

export const SeriesResponse = schema("SeriesResponse", () => ({
  start_ms: int64(1),
  step_ms: int64(2),
  lines: repeated(message(3, () => Line)),
}));
export type SeriesResponse = Of<typeof SeriesResponse>;
