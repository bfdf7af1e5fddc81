/**
 * Finds the invoke that has caused an uncaught exception or a `process.exit()`. Each invoke runs in
 * an asynchronous context of its own, which its timers, streams and sockets inherit.
 */
import { AsyncLocalStorage } from 'node:async_hooks';

export interface CrashListener {
  /** Receives an uncaught exception. The thread continues. */
  onException(error: unknown): void;
  /** Called just before the thread ends. */
  onExit(): void;
}

/** A thread has one instance. An exception outside all invokes still ends the thread. */
export class InvokeCrashes {
  readonly #listeners = new AsyncLocalStorage<CrashListener>();

  constructor() {
    process.addUncaughtExceptionCaptureCallback((error) => {
      const listener = this.#listeners.getStore();
      listener?.onException(error);
      return listener !== undefined;
    });
    process.on('exit', () => this.#listeners.getStore()?.onExit());
  }

  /** Runs code of an invoke. */
  run(listener: CrashListener, code: () => void): void {
    this.#listeners.run(listener, code);
  }
}
