import type { ChannelOptions, experimental } from "@grpc/grpc-js";
import { grpc } from "./protocol.ts";

export const ROTATING_SCHEME = "rotating-dns";
/** The channel option that says how many addresses to move from the start of the list to its end. */
export const ROTATION_OPTION = "sundial.address_rotation";

/**
 * Lets successive connections to a DNS name start at different addresses. grpc-js has `shuffleAddressList` for this,
 * but in version 1.14 its shuffle never puts the second address first.
 */
class RotatingResolver implements experimental.Resolver {
  private readonly dns: experimental.Resolver;

  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return path;
  }

  constructor(
    target: experimental.GrpcUri,
    listener: experimental.ResolverListener,
    options: ChannelOptions,
  ) {
    const rotate: experimental.ResolverListener = (found, ...rest) => {
      if (!found.ok) return listener(found, ...rest);
      const first = options[ROTATION_OPTION] % found.value.length;
      return listener(
        { ok: true, value: [...found.value.slice(first), ...found.value.slice(0, first)] },
        ...rest,
      );
    };
    this.dns = grpc.experimental.createResolver({ ...target, scheme: "dns" }, rotate, options);
  }

  updateResolution(): void {
    this.dns.updateResolution();
  }

  destroy(): void {
    this.dns.destroy();
  }
}

grpc.experimental.registerResolver(ROTATING_SCHEME, RotatingResolver);
