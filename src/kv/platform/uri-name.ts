/**
 * The start of a user name that is a URI. Other names with a colon, such as `system:backup`, are ordinary common names.
 * The scheme is limited, so that a shortened URI still matches.
 */
const URI_START = /^(?:[a-z][a-z\d+.-]{0,31}:\/\/|urn:)/i;

/** Whether a user name has the form of a URI. In a cluster with URI users, no common name may have it. */
export function isUriName(name: string): boolean {
  return URI_START.test(name);
}
