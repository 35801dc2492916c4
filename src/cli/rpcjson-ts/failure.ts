export const Exit = { DONE: 0, MISFIT: 1, USAGE: 2, CALL_FAILED: 3 } as const;
export type Exit = (typeof Exit)[keyof typeof Exit];

/** Ends the program with a message. */
export class Failure extends Error {
  readonly exit: Exit;

  constructor(exit: Exit, message: string) {
    super(message);
    this.exit = exit;
  }
}
