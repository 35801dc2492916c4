import type { FieldModel, StructModel } from "../resolve/model.ts";
import { type LinkedList, linkedList } from "../resolve/recursion.ts";
import { type CodecBodies, codec, codecConstant } from "./emit-codec.ts";
import type { EmitContext } from "./emit-context.ts";
import { decodeFields, decodeObject, fieldLabel, property } from "./emit-decode.ts";
import { docComment } from "./emit-doc.ts";
import { encodeStatements } from "./emit-encode.ts";
import { typeText } from "./emit-type.ts";
import { WRITABLE } from "./names.ts";
import { block, type Printable } from "./printable.ts";

/** Generates the interface and codec for a struct. */
export function emitStruct(type: StructModel, context: EmitContext): Printable[] {
  const members = type.fields.map((field) => member(field, context));
  const doc = docComment(type.doc.length === 0 ? [`struct ${type.name}`] : type.doc);
  const definition = [doc, `export interface ${context.names.type(type)} `, block(members)];
  const list = linkedList(type);
  if (list?.after.length === 0) return [definition, ...listCodec(type, list.link, context)];
  if (list !== undefined) return [definition, ...twoPassListCodec(type, list, context)];
  const encode = encodeFields(type, type.fields, "value", context);
  const decode = decodeFields(type.name, type.fields, context);
  return [definition, ...codec(type, { encode, decode, isEmpty: type.fields.length === 0 }, context)];
}

/** Generates the property `readonly field: Type;` with its doc comment. */
export function member(field: FieldModel, context: EmitContext): Printable {
  const declaration = `readonly ${context.names.field(field)}: ${typeText(field.type, context)};`;
  return [docComment(field.doc, 2), declaration];
}

function encodeFields(
  type: StructModel,
  fields: readonly FieldModel[],
  value: string,
  context: EmitContext,
): Printable[] {
  return fields.flatMap((field) =>
    encodeStatements(
      field.type,
      `${value}.${context.names.field(field)}`,
      fieldLabel(type.name, field),
      context,
    ),
  );
}

/** Generates an iterative codec for a linked list, and a helper function that decodes one node. */
function listCodec(type: StructModel, link: FieldModel, context: EmitContext): Printable[] {
  const { names, imports } = context;
  const name = names.type(type);
  const others = type.fields.filter((field) => field !== link);
  const next = names.field(link);
  const label = fieldLabel(type.name, link);
  const loop = `for (let link: ${name} | null = value; link !== null; link = link.${next}) `;
  const steps = [
    ...encodeFields(type, others, "link", context),
    `writer.bool(link.${next} !== null, ${label});`,
  ];
  const bodies: CodecBodies = {
    encode: [[loop, block(steps)]],
    decode: listDecoder(type, next, label, context),
  };

  context.helpers.add(WRITABLE);
  const result = `${WRITABLE}<${name}>`;
  const parameter = others.length === 0 ? "_reader" : "reader";
  const helper = `function ${names.helper(type)}(${parameter}: ${imports.xdr("XdrReader")}): ${result} `;
  const doc = docComment([`One ${type.name} without those behind it.`]);
  return [
    codecConstant(type, bodies, context),
    "",
    [doc, helper, block(decodeFields(type.name, others, context, { behind: [`${next}: null`] }))],
  ];
}

function listDecoder(type: StructModel, next: string, label: string, context: EmitContext): Printable[] {
  const decode = context.names.helper(type);
  const steps = [`const next = ${decode}(reader);`, `tail.${next} = next;`, "tail = next;"];
  const loop = [
    `const head = ${decode}(reader);`,
    "let tail = head;",
    [`while (reader.bool(${label})) `, block(steps)],
  ];
  if (!context.recursion.isRecursive(type)) return [...loop, "return head;"];
  return [`reader.enter(${JSON.stringify(type.name)});`, ...loop, "reader.leave();", "return head;"];
}

/** The codec of a linked list with fields after the link: one loop goes down the list, and one comes back. */
function twoPassListCodec(
  type: StructModel,
  { before, link, after }: LinkedList,
  context: EmitContext,
): Printable[] {
  const { names } = context;
  const name = names.type(type);
  const next = names.field(link);
  const label = fieldLabel(type.name, link);
  const encode = [
    `const items: ${name}[] = [];`,
    [
      `for (let link: ${name} | null = value; link !== null; link = link.${next}) `,
      block([
        ...encodeFields(type, before, "link", context),
        `writer.bool(link.${next} !== null, ${label});`,
        "items.push(link);",
      ]),
    ],
    ["for (const link of items.reverse()) ", block(encodeFields(type, after, "link", context))],
  ];
  return codec(type, { encode, decode: twoPassListDecoder(type, { before, link, after }, context) }, context);
}

/** Reads the start of each node into a reversed list, and then completes the nodes from last to first. */
function twoPassListDecoder(
  type: StructModel,
  { before, link, after }: LinkedList,
  context: EmitContext,
): Printable[] {
  const { names } = context;
  const next = names.field(link);
  // Put a `$` in the name of this generated helper type, so that it cannot shadow a type from the `.x` file.
  const startType = `${names.type(type)}$Start`;
  const members = before.map((field) => `${names.field(field)}: ${typeText(field.type, context)};`);
  const copied = before.map((field) => `${names.field(field)}: item.${names.field(field)}`);
  const start = decodeObject(type.name, before, context, { behind: [property(next, "item")] });
  const node = decodeObject(type.name, after, context, { ahead: [...copied, property(next, "next")] });
  const forward = block([...start.statements, ["item = ", start.value, ";"]]);
  const backward = block([...node.statements, ["next = ", node.value, ";"], `item = item.${next};`]);
  return [
    [`interface ${startType} `, block([...members, `${next}: ${startType} | null;`])],
    `let item: ${startType} | null = null;`,
    ["do ", forward, ` while (reader.bool(${fieldLabel(type.name, link)}));`],
    `let next: ${names.type(type)} | null = null;`,
    ["do ", backward, " while (item !== null);"],
    "return next;",
  ];
}
