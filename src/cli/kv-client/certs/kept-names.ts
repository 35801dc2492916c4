/** Carries a certificate's groups, hosts and URI over to its renewal, because permissions and clients depend on them. */
import type { X509Certificate } from "node:crypto";
import { isIP, SocketAddress } from "node:net";
import { hostsOf, subjectValues, urisOf } from "../../../kv/platform/certs/certificate.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { escapeControls } from "../data-text.ts";
import type { Subject } from "./make-certificate.ts";

export type LeafSubject = Exclude<Subject, { kind: "authority" }>;

interface Names {
  readonly groups: readonly string[];
  readonly hosts: readonly string[];
  readonly uris: readonly string[];
}

/**
 * Returns `subject` with the names of the previous certificate added.
 * @throws CommandFailure if one of them cannot be kept, such as a URI beside another one
 */
export function withPreviousNames(subject: LeafSubject, previous: readonly X509Certificate[]): LeafSubject {
  const { groups, hosts, uris } = namesMissingFrom(subject, previous);
  const renewed: LeafSubject =
    subject.kind === "server"
      ? { ...subject, hosts: [...subject.hosts, ...hosts] }
      : { ...subject, groups: [...subject.groups, ...groups], uri: subject.uri ?? uris[0] };
  const lost = describeMissingNames(renewed, previous);
  if (lost === undefined) return renewed;
  throw new CommandFailure(
    ExitCode.NO,
    `the new certificate cannot keep ${escapeControls(lost)} of the previous one; add --replace-names to give it only the names on the command line`,
  );
}

/** Lists the previous certificate's names that `subject` lacks, or returns undefined if it has them all. */
export function describeMissingNames(
  subject: LeafSubject,
  previous: readonly X509Certificate[],
): string | undefined {
  const { groups, hosts, uris } = namesMissingFrom(subject, previous);
  const phrases = [
    ...groups.map((group) => `the group ${group}`),
    ...hosts.map((host) => `the host ${host}`),
    ...uris.map((uri) => `the URI ${uri}`),
  ];
  return phrases.length === 0 ? undefined : phrases.join(", ");
}

function namesMissingFrom(subject: LeafSubject, previous: readonly X509Certificate[]): Names {
  const isServer = subject.kind === "server";
  const groups = previous.flatMap((certificate) => subjectValues(certificate, "O"));
  const hosts = previous.flatMap(hostsOf).map(canonicalHost);
  return {
    groups: without(groups, isServer ? [] : subject.groups),
    hosts: without(hosts, isServer ? subject.hosts.map(canonicalHost) : []),
    uris: without(previous.flatMap(urisOf), isServer ? [] : [subject.uri]),
  };
}

function without(names: readonly string[], others: readonly (string | undefined)[]): string[] {
  return [...new Set(names).difference(new Set(others))];
}

/** Returns one spelling for each host. Node.js prints a certificate's IPv6 addresses in full, and in upper case. */
function canonicalHost(host: string): string {
  return isIP(host) === 6 ? new SocketAddress({ address: host, family: "ipv6" }).address : host.toLowerCase();
}
