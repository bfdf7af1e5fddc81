/** Drives a headless Chromium through the Chrome DevTools Protocol. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { WebSocket } from 'ws';

interface Answer {
  readonly id?: number;
  readonly result?: Readonly<Record<string, unknown>>;
  readonly error?: { readonly message: string };
}

export class Chromium {
  readonly #child: ChildProcess;
  readonly #socket: WebSocket;
  readonly #waiting = new Map<number, (answer: Answer) => void>();
  #count = 0;

  /** Starts Chromium with its profile in `directory`. Rejects if it is not installed. */
  static async start(directory: string): Promise<Chromium> {
    // A container has neither the privileges for a sandbox nor a GPU.
    const flags = ['--headless=new', '--no-sandbox', '--disable-gpu', '--window-size=1440,900'];
    const child = spawn(
      'chromium',
      [...flags, '--remote-debugging-port=0', `--user-data-dir=${directory}`, 'about:blank'],
      { stdio: ['ignore', 'ignore', 'pipe'] },
    );
    await once(child, 'spawn');
    for await (const line of createInterface({ input: child.stderr })) {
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
    const { result = {}, error } = await new Promise<Answer>((resolve) => {
      this.#waiting.set(id, resolve);
    });
    if (error !== undefined) throw new Error(`${method}: ${error.message}`);
    return result;
  }

  async close(): Promise<void> {
    const ended = once(this.#child, 'exit');
    this.#socket.terminate();
    this.#child.kill('SIGTERM');
    await ended;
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
