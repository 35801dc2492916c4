import { createInterface } from "node:readline";

export type Command = (...words: string[]) => Promise<unknown>;
/** Makes one call. `number` counts the calls of all clients, and `parties` is the number of clients. */
export type Call = (
  operation: string,
  data: Buffer<ArrayBuffer>,
  number: number,
  parties: number,
) => Promise<unknown>;

/** Answers the commands that ../clients.ts describes. `connect` returns a new client's way to make a call. */
export async function answerCommands(
  connect: () => Call,
  others: Record<string, Command> = {},
): Promise<never> {
  const clients: Call[] = [];
  const repeat: Command = (count, calls, operation, bytes) => {
    const parties = Number(count);
    const data = Buffer.alloc(Number(bytes));
    while (clients.length < parties) clients.push(connect());
    const runs = clients.map(async (call, client) => {
      for (let made = 0; made < Number(calls); made++)
        await call(operation, data, made * parties + client, parties);
    });
    return Promise.all(runs).finally(() => Promise.allSettled(runs));
  };
  const commands: Record<string, Command> = { repeat, ...others };
  for await (const line of createInterface(process.stdin)) {
    const [command, ...words] = line.split(" ");
    try {
      await commands[command!]!(...words);
      console.log("ok");
    } catch (error) {
      console.log(String(error).replaceAll("\n", " "));
    }
  }
  process.exit();
}
