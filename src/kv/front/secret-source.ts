/**
 * An engine's access to the cluster's secret, from which the HTTP API derives the session id and lease id for an
 * Idempotency-Key (ADR 42). Without the secret, a request has *public ids*, which any user can compute.
 */
export interface SecretSource {
  /**
   * Returns the secret, and creates it if necessary. If another attempt of the request could still use the public ids,
   * it also occupies their session, so that the request cannot be applied under both sets of ids.
   */
  secretFor(publicSession: Uint8Array): Promise<SecretOutcome>;
}

export type SecretOutcome =
  | {
      readonly kind: "found";
      readonly secret: Uint8Array;
      /** Whether an earlier attempt may have been applied in the public session. */
      readonly isPublicSessionUsed: boolean;
    }
  /** The cluster has no secret, and either needs none or cannot store one yet. */
  | { readonly kind: "none" }
  | { readonly kind: "unavailable"; readonly message: string };
