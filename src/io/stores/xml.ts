/** Reads the XML responses of S3, STS and Azure: errors, and pages of a listing. */

import { parseXml, XmlElement } from "@rgrove/parse-xml";
import { attempt } from "../../base/errors/attempt.ts";
import { incomplete } from "./remote.ts";

/** A larger body is not parsed as an error. S3's longest errors quote the signed request twice, and take a few KB. */
const ERROR_SIZE_MAX = 65_536;

/** Matches a response that ends before the name of its root element is complete. */
const CUT_HEAD = /^\s*(?:<\?xml[^>]*>\s*)?(?:<\w*|<\?xml[^>]*)?$/;

export function childrenOf(parent: XmlElement | undefined, name: string): XmlElement[] {
  return parent?.children.filter((child): child is XmlElement => child instanceof XmlElement && child.name === name) ??
    [];
}

/** Returns the text of the first child element `name`, or "" if there is none. */
export function textIn(parent: XmlElement | undefined, name: string): string {
  return childrenOf(parent, name).at(0)?.text ?? "";
}

/** Returns the `Error` element of a response, if it has one. STS wraps it in an `ErrorResponse`. */
export function errorIn(body: Uint8Array): XmlElement | undefined {
  const root = body.length > ERROR_SIZE_MAX ? undefined : rootOf(new TextDecoder().decode(body));
  return root?.name === "Error" ? root : childrenOf(root, "Error").at(0);
}

/**
 * Parses a page of a listing, whose root element is `name`. Throws unless the page is whole. `service` describes the
 * expected server in the error.
 */
export function wholePage(xml: string, name: string, service: string): XmlElement {
  const root = rootOf(xml);
  if (root?.name === name) return root;
  // A connection without a content length may have been cut, and S3 reports some of its failures with status 200.
  const isTransient = xml.includes(`<${name}`) || xml.includes("<Error>") || CUT_HEAD.test(xml);
  if (isTransient) throw incomplete(`the response is not a whole ${name} document`, "away");
  throw incomplete(`the response is from a server that is not ${service}`);
}

/** Returns the root element, or undefined if the document is not well-formed. */
function rootOf(xml: string): XmlElement | undefined {
  return attempt(() => parseXml(xml.trimStart()).root) ?? undefined;
}
