import { XdrError, type XdrErrorCode, type XdrReader, type XdrReaderOptions } from "../../xdr/index.ts";

/** Maps each decoding error to the `xdr` option that tolerates it, for peers that deviate from the `.x` file. */
const OPTIONS: { readonly [Code in XdrErrorCode]?: keyof XdrReaderOptions } = {
  XDR_TRAILING: "allowTrailingBytes",
  XDR_BAD_ENUM: "allowUnknownEnums",
  XDR_BAD_BOOL: "allowAnyBool",
  XDR_BAD_PADDING: "allowNonZeroPadding",
};

/** A suffix for a decoding error, naming the option that would accept the bytes. */
export function leniencyFor({ code }: XdrError): string {
  const option = OPTIONS[code];
  return option === undefined ? "" : `; the option xdr: { ${option}: true } accepts that`;
}

/** Fills in the defaults for arguments and results. Code from stock rpcgen can send true as any nonzero value. */
export function withRpcDefaults(options: XdrReaderOptions = {}): Required<XdrReaderOptions> {
  const {
    allowAnyBool = true,
    allowNonZeroPadding,
    allowTrailingBytes,
    allowUnknownEnums,
    depthLimit,
    views,
  } = options;
  return { allowAnyBool, allowNonZeroPadding, allowTrailingBytes, allowUnknownEnums, depthLimit, views };
}

const ENUM_REMEDY =
  "a server can send it with code from the current rpcgen-ts; otherwise, add the value to the enum in the .x file";

/** Adds the remedy to an encoding error, if `reader` may have accepted the enum value that cannot be sent. */
export function withEnumRemedy(error: unknown, reader: XdrReader): unknown {
  if (!(error instanceof XdrError && error.code === "XDR_BAD_ENUM" && reader.allowsUnknownEnums))
    return error;
  const { code, field, message } = error;
  const problem = field === undefined ? message : message.slice(`${field}: `.length);
  return new XdrError(code, `${problem}; ${ENUM_REMEDY}`, field);
}
