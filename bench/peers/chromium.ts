/** Drives a headless Chromium through the Chrome DevTools Protocol. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { WebSocket } from 'ws';
import { type Sandbox, stop } from '../systems/sandbox.js';

interface Answer {
  readonly id?: number;
  readonly result?: Readonly<Record<string, unknown>>;
  readonly error?: { readonly message: string };
}

export class Chromium {
  readonly #child: ChildProcess;
  readonly #socket: WebSocket;
  readonly #waiting = new Map<number, (answer: Answer) => void>();
  /** The answer to every request once the browser has gone. */
  readonly #closed: Promise<Answer>;
  #count = 0;

  /** Starts Chromium with its profile in the sandbox. Rejects if it is not installed. */
  static async start(sandbox: Sandbox): Promise<Chromium> {
    // A container has neither the privileges for a sandbox nor a GPU.
    const flags = ['--headless=new', '--no-sandbox', '--disable-gpu', '--window-size=1440,900'];
    const own = ['--remote-debugging-port=0', `--user-data-dir=${sandbox.directory()}`];
    const child = sandbox.spawn(['chromium', ...flags, ...own, 'about:blank']);
    for await (const line of createInterface({ input: child.stderr as Readable })) {
      const address = /^DevTools listening on (ws:\S+)$/.exec(line)?.[1];
      if (address === undefined) continue;
      const socket = new WebSocket(address);
      await once(socket, 'open');
      return new Chromium(child, socket);
    }
    throw new Error('Chromium exited before it was ready');
  }

  private constructor(child: ChildProcess, socket: WebSocket) {
    this.#child = child;
    this.#socket = socket;
    child.stderr?.resume();
    const gone = { error: { message: 'Chromium has exited' } };
    this.#closed = once(socket, 'close').then(
      () => gone,
      () => gone,
    );
    socket.on('message', (data: Buffer) => {
      const answer = JSON.parse(data.toString()) as Answer;
      if (answer.id === undefined) return;
      this.#waiting.get(answer.id)?.(answer);
      this.#waiting.delete(answer.id);
    });
  }

  async open(url: string): Promise<ChromiumPage> {
    const blank = { url: 'about:blank', newWindow: true };
    const { targetId } = await this.ask('Target.createTarget', blank);
    const how = { targetId, flatten: true };
    const { sessionId } = await this.ask('Target.attachToTarget', how);
    // This resolves once the navigation has committed, so later evaluations run in the new page.
    await this.ask('Page.navigate', { url }, String(sessionId));
    return new ChromiumPage(this, String(sessionId), String(targetId));
  }

  async ask(
    method: string,
    params: object,
    sessionId?: string,
  ): Promise<Readonly<Record<string, unknown>>> {
    const id = ++this.#count;
    this.#socket.send(JSON.stringify({ id, method, params, sessionId }));
    const answer = new Promise<Answer>((resolve) => this.#waiting.set(id, resolve));
    const { result = {}, error } = await Promise.race([answer, this.#closed]);
    if (error !== undefined) throw new Error(`${method}: ${error.message}`);
    return result;
  }

  async close(): Promise<void> {
    this.#socket.terminate();
    await stop(this.#child, 'SIGTERM');
  }
}

export class ChromiumPage {
  readonly #chromium: Chromium;
  readonly #session: string;
  readonly #target: string;

  constructor(chromium: Chromium, session: string, target: string) {
    this.#chromium = chromium;
    this.#session = session;
    this.#target = target;
  }

  /** Evaluates an expression in the page and awaits its result. Rejects if it throws. */
  async evaluate<T>(expression: string): Promise<T> {
    const params = { expression, awaitPromise: true, returnByValue: true };
    const answer = await this.#chromium.ask('Runtime.evaluate', params, this.#session);
    const { result, exceptionDetails } = answer as {
      readonly result: { readonly value: T };
      readonly exceptionDetails?: { readonly text: string };
    };
    if (exceptionDetails !== undefined) throw new Error(exceptionDetails.text);
    return result.value;
  }

  async close(): Promise<void> {
    await this.#chromium.ask('Target.closeTarget', { targetId: this.#target });
  }
}
