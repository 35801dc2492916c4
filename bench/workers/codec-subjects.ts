import { decodeXdr, encodeXdr, XdrWriter } from "../../src/xdr/index.ts";
import { forEachMessage, type Message, type PeerCodec } from "./codec-messages.ts";

/** What all contestants do to the same message, each in its own way. */
export interface Subject {
  readonly name: string;
  /** What rpcgen calls the type of the message. */
  readonly type: string;
  /** The message in its XDR form. */
  readonly bytes: Uint8Array;
  readonly sundial: () => unknown;
  /** undefined: it has no such thing. */
  readonly jsXdr: (() => unknown) | undefined;
  /** What `peers/xdrmem/codec-load` calls it; undefined: it has no such thing. */
  readonly xdrmem: "encode" | "decode" | undefined;
}

/** This is a variable, so that the compiler does not need the peer, which is installed separately. */
const JS_XDR_MODULE = "../peers/js-xdr/contestants.js";
const { JS_XDR_CODECS }: { JS_XDR_CODECS: Readonly<Record<string, PeerCodec>> } = await import(JS_XDR_MODULE);

export function codecSubjects(): Subject[] {
  const subjects: Subject[] = [];
  forEachMessage((message) => subjects.push(...subjectsOf(message)));
  return subjects;
}

/** @throws Error when the two libraries do not make the same bytes of the message */
function subjectsOf<Value>(message: Message<Value>): Subject[] {
  const { name, type, codec, value } = message;
  const jsXdr = JS_XDR_CODECS[type]!;
  const bytes = encodeXdr(codec, value).slice();
  if (Buffer.compare(bytes, jsXdr.encode()) !== 0) {
    throw new Error(`${name}: Sundial and js-xdr make different bytes of it`);
  }
  const writer = new XdrWriter();
  return [
    {
      name: `${name}, encode`,
      type,
      bytes,
      sundial: () => encodeXdr(codec, value),
      jsXdr: jsXdr.encode,
      xdrmem: undefined,
    },
    {
      name: `${name}, encode into a buffer used again`,
      type,
      bytes,
      sundial: () => {
        writer.truncate(0);
        codec.encode(writer, value);
        return writer.position;
      },
      jsXdr: undefined,
      xdrmem: "encode",
    },
    {
      name: `${name}, decode`,
      type,
      bytes,
      sundial: () => decodeXdr(codec, bytes),
      jsXdr: () => jsXdr.decode(bytes),
      xdrmem: "decode",
    },
  ];
}
