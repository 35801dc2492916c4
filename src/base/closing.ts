interface Closable {
  close(): unknown;
}

/**
 * Makes `await using` close a resource. Open each `FileHandle` in this way or in a disposable stack, because Node.js ends
 * the process when it collects an open handle. Node's own handles are disposable, but those of Yarn's Plug'n'Play are not.
 */
export function closing<Resource extends Closable>(resource: Resource): Resource & AsyncDisposable {
  return Object.assign(resource, {
    async [Symbol.asyncDispose](): Promise<void> {
      await resource.close();
    },
  });
}
