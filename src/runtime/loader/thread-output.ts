/** Handles the output of user code on a worker thread. */

/** Standard output is reserved for the command's result, so user code prints to standard error. */
export function redirectOutput(): void {
  process.stdout.write = process.stderr.write.bind(process.stderr) as typeof process.stdout.write;
}

/** Call this before each reply, because the thread's owner may then terminate the thread. */
export async function flushOutput(): Promise<void> {
  if (process.stderr.writableLength === 0) return;
  await new Promise<void>((resolve) => {
    process.stderr.write('', () => resolve());
  });
}
