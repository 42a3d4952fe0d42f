import { expect, test } from "bun:test";
import { cleanPath, parentOf, POSIX_PATHS, WINDOWS_PATHS } from "../../src/io/path.ts";

test.each([
  ["//a/./b/", "/a/b", "/a"],
  ["/a", "/a", "/"],
  ["/", "/", "/"],
  ["./", ".", "."],
  ["a/../b", "a/../b", "a/.."],
  ["C:\\a", "C:\\a", "."],
])("on POSIX, %s is %s, in %s", (path, clean, parent) => {
  expect([cleanPath(path, POSIX_PATHS), parentOf(clean, POSIX_PATHS)]).toEqual([clean, parent]);
});

test.each([
  ["C:\\a\\.\\b/", "C:/a/b", "C:/a"],
  ["c:\\a", "c:/a", "c:/"],
  ["C:\\", "C:/", "C:/"],
  ["C:a", "C:a", "C:"],
  [".\\a", "a", "."],
  ["\\a", "/a", "/"],
  ["\\\\server\\share\\a", "//server/share/a", "//server/share/"],
])("on Windows, %s is %s, in %s", (path, clean, parent) => {
  expect([cleanPath(path, WINDOWS_PATHS), parentOf(clean, WINDOWS_PATHS)]).toEqual([clean, parent]);
});
