/** Counts the unfinished steps of one call, such as its authentication and its handler. */
export class CallSteps {
  private readonly onFinished: () => void;
  private unfinished = 0;

  /** @param onFinished  called when the last step has ended */
  constructor(onFinished: () => void) {
    this.onFinished = onFinished;
  }

  began(): void {
    this.unfinished += 1;
  }

  ended(): void {
    this.unfinished -= 1;
    if (this.unfinished === 0) this.onFinished();
  }
}
