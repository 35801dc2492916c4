import type { XdrError, XdrErrorCode, XdrReaderOptions } from "../../xdr/index.ts";

/** Maps each decoding error to the `xdr` option that tolerates it, for peers that deviate from the `.x` file. */
const OPTIONS: { readonly [Code in XdrErrorCode]?: keyof XdrReaderOptions } = {
  XDR_TRAILING: "allowTrailingBytes",
  XDR_BAD_ENUM: "allowUnknownEnums",
  XDR_BAD_BOOL: "allowUnknownEnums",
  XDR_BAD_PADDING: "allowNonZeroPadding",
};

/** A suffix for a decoding error, naming the option that would accept the bytes. */
export function leniencyFor({ code }: XdrError): string {
  const option = OPTIONS[code];
  return option === undefined ? "" : `; the option xdr: { ${option}: true } accepts that`;
}
