/**
 * The thread that serves the live visualizer: an HTTP server for the page and a WebSocket per
 * browser. It is separate so that its load and its failures do not affect the observed system.
 */

import type { MessagePort } from 'node:worker_threads';
import { WebSocketServer } from 'ws';
import { getOrAdd } from '../../../actors/get-or-add.js';
import type { Address, Micros } from '../../../actors/ports.js';
import { joinProcessClock, SystemClock } from '../../runtime/host/clock.js';
import { EventHub } from '../../runtime/host/event-hub.js';
import { messageOf } from '../../runtime/support/errors.js';
import { setTimeout } from '../../runtime/support/timers.js';
import { countEvents, type EventBatch } from '../../runtime/trace/event-ring.js';
import type { TraceEvent } from '../../runtime/trace/record.js';
import type { HistoryOperation } from '../sim/history.js';
import { OperationLog } from '../viz/live/operation-log.js';
import { type BrowserRequest, LIVE_PATH, type ToPage } from '../viz/live/protocol.js';
import { Browser, SOCKET_OPTIONS } from './browser.js';
import { CommandClient } from './command-client.js';
import { History } from './history.js';
import type { Exhibit, FromLive, LiveBoot, ToLive } from './live-protocol.js';
import { readServerPage } from './page-file.js';
import { PageServer, type TakeSocket } from './page-server.js';
import { commandFor } from './requests.js';
import { Roster } from './roster.js';
import { TEST_CLIENTS, TestClients } from './test-clients.js';

/** A new browser gets the known state after this long, even if some actors have not reported. */
const KNOWN_AFTER_MS = 3_000;
const NO_FAULTS = 'Faults are off. Start the server with --allow-faults to inject them from here.';
const NO_COMMANDS = 'this system does not accept commands';

/** Starts the server, which runs until the owner sends `close`. */
export async function runLiveThread(boot: LiveBoot, owner: MessagePort): Promise<void> {
  const thread = new LiveThread(boot, owner);
  await thread.open();
}

type Welcome = Extract<ToLive, { type: 'welcome' }>;

class LiveThread {
  readonly #boot: LiveBoot;
  readonly #owner: MessagePort;
  readonly #browsers = new Map<number, Browser>();
  readonly #roster = new Roster();
  readonly #history: History | undefined;
  readonly #sockets = new WebSocketServer(SOCKET_OPTIONS);
  #server: PageServer | undefined;
  #exhibit: Exhibit | undefined;
  #clock: SystemClock | undefined;
  #events: EventHub | undefined;
  /** The connection for the toolbar's buttons. */
  #commands: CommandClient | undefined;
  /** Each browser's command box has its own connection, because `MULTI` or `SELECT` changes it. */
  readonly #commandBoxes = new Map<number, CommandClient>();
  #testClients: TestClients | undefined;
  #cleanup = Promise.resolve('no test clients are running');
  /** The test clients' operations so far. `#newOperations` holds those not yet sent. */
  readonly #operations = new OperationLog();
  #newOperations: HistoryOperation[] = [];
  #browserCount = 0;
  /** Browsers that are waiting until every actor has reported its state. */
  readonly #waiting = new Map<number, Welcome>();
  /** The time of the last event sent to the browsers. */
  #now: Micros = 0;
  #seq = 0;

  constructor(boot: LiveBoot, owner: MessagePort) {
    this.#boot = boot;
    this.#owner = owner;
    this.#history = boot.hasHistory ? new History() : undefined;
    owner.on('message', (message: ToLive) => this.#receive(message));
  }

  async open(): Promise<void> {
    const take: TakeSocket = (request, socket, head) => {
      this.#sockets.handleUpgrade(request, socket, head, (accepted) => {
        const browser: number = ++this.#browserCount;
        const known = new Browser({
          socket: accepted,
          token: this.#boot.token,
          onJoined: () => {
            this.#server?.markAuthenticated(request);
            this.#browsers.set(browser, known);
            this.#send({ type: 'joined', browser });
          },
          onRequest: (id, deed) => this.#do(browser, id, deed),
          onGone: () => this.#left(browser),
        });
      });
    };
    try {
      this.#server = await PageServer.listen({
        port: this.#boot.port,
        socket: this.#boot.socket,
        contents: new Map([['/', readServerPage()]]),
        sockets: new Map([[LIVE_PATH, take]]),
      });
      this.#send({ type: 'listening', port: this.#server.port });
    } catch (error) {
      const { code = 'UNKNOWN' } = error as NodeJS.ErrnoException;
      this.#send({ type: 'refused', code, message: messageOf(error) });
    }
  }

  #receive(message: ToLive): void {
    switch (message.type) {
      case 'exhibit':
        this.#open(message.exhibit);
        break;
      case 'events':
        for (const batch of message.batches) this.#take(batch);
        this.#send({ type: 'taken' });
        break;
      case 'welcome':
        this.#waiting.set(message.browser, message);
        setTimeout(() => this.#welcome(message), KNOWN_AFTER_MS).unref();
        this.#welcomeAll();
        break;
      case 'done':
        this.#answer(message.browser, message.id, message.error, message.text);
        break;
      case 'close':
        for (const browser of this.#browsers.values()) browser.close();
        this.#events?.close();
        for (const client of [this.#commands, ...this.#commandBoxes.values()]) client?.close();
        void Promise.all([this.#stopTestClients(), this.#server?.close()]).then(() =>
          this.#owner.close(),
        );
        break;
    }
  }

  #open(exhibit: Exhibit): void {
    const { epochMicros, commands } = exhibit;
    this.#exhibit = exhibit;
    joinProcessClock(this.#boot.clock, () => this.#send({ type: 'clockWanted' }));
    const clock = new SystemClock(epochMicros);
    this.#clock = clock;
    // Start above any sequence number that a previous visualizer thread could have used.
    const firstSeq = clock.now();
    this.#events = new EventHub(
      () => clock.now(),
      (events) => this.#show(clock.now(), events),
      firstSeq,
      exhibit.lateMicros,
    );
    if (commands !== undefined) this.#commands = new CommandClient(commands);
  }

  /** An empty batch is the owner's heartbeat, which the browsers receive at once. */
  #take(batch: EventBatch): void {
    if (countEvents(batch) > 0) this.#events?.take(batch);
    else if (this.#clock !== undefined) this.#show(this.#clock.now(), []);
  }

  #show(now: Micros, events: readonly TraceEvent[]): void {
    this.#now = events.at(-1)?.at ?? this.#now;
    this.#seq = events.at(-1)?.seq ?? this.#seq;
    this.#roster.update(events);
    const text = JSON.stringify({ type: 'events', now, events } satisfies ToPage);
    this.#history?.add(events, text.length);
    const operations = this.#newOperations;
    this.#newOperations = [];
    for (const browser of this.#browsers.values()) {
      browser.events(now, events, text);
      if (operations.length > 0) browser.operations(this.#clientsMessage(operations));
    }
    // Welcome new browsers only now, so that they receive exactly the events after this batch.
    this.#welcomeAll();
  }

  #welcomeAll(): void {
    for (const welcome of this.#waiting.values()) {
      if (welcome.actors.every((name) => this.#roster.knows(name))) this.#welcome(welcome);
    }
  }

  #welcome({ browser: number, faults }: Welcome): void {
    const browser = this.#browsers.get(number);
    if (!this.#waiting.delete(number) || browser === undefined) return;
    if (this.#exhibit === undefined) return;
    const { title, header, hasJob, commands, takesEvents } = this.#exhibit;
    const refusal = this.#boot.allowFaults ? null : NO_FAULTS;
    const { hasHistory } = this.#boot;
    const known = this.#history?.events() ?? this.#roster.events(this.#now);
    const wrong = faults.map((body): TraceEvent => {
      return { at: this.#now, seq: this.#seq, actor: '' as Address, ...body } as TraceEvent;
    });
    browser.welcome(
      {
        type: 'hello',
        title,
        header,
        refusal,
        hasJob,
        hasHistory,
        takesEvents,
        hasCommands: commands !== undefined,
      },
      { type: 'events', now: this.#now, events: [...known, ...wrong] },
      this.#clientsMessage(this.#operations.all),
    );
  }

  #clientsMessage(operations: readonly HistoryOperation[]) {
    return { type: 'operations', operations, areRunning: this.#testClients !== undefined } as const;
  }

  #setTestClients(clients: TestClients | undefined): void {
    this.#testClients = clients;
    for (const browser of this.#browsers.values()) browser.operations(this.#clientsMessage([]));
  }

  #left(browser: number): void {
    this.#browsers.delete(browser);
    this.#commandBoxes.get(browser)?.close();
    this.#commandBoxes.delete(browser);
    if (this.#browsers.size > 0 || this.#boot.hasHistory) return;
    this.#roster.forget();
    void this.#stopTestClients();
    this.#send({ type: 'deserted' });
  }

  #do(browser: number, id: number, deed: BrowserRequest): void {
    const answer = (result: Promise<string>): Promise<void> =>
      result.then(
        (text) => this.#answer(browser, id, undefined, text),
        (error) => this.#answer(browser, id, messageOf(error)),
      );
    const isForPort = deed.type === 'ask' && deed.request.type !== 'job' && this.#commands;
    if (!this.#boot.allowFaults) this.#answer(browser, id, NO_FAULTS);
    else if (deed.type === 'command') void answer(this.#command(browser, deed.line));
    else if (isForPort) void answer(this.#ask(deed));
    else this.#send({ type: 'do', browser, id, action: deed });
  }

  async #ask({ request }: Extract<BrowserRequest, { type: 'ask' }>): Promise<string> {
    if (request.type === 'clients') return this.#toggleTestClients(request['isOn'] === true);
    const words = commandFor(request, this.#exhibit?.commands?.shards ?? 1);
    if (words === undefined) throw new RangeError(`the store does not support '${request.type}'`);
    const reply = await this.#commands?.words(words).catch((cause: unknown) => {
      // A Redis error begins with its code, which the user of a button does not need.
      throw new RangeError(messageOf(cause).replace(/^[A-Z_]+ /, 'Refused: '), { cause });
    });
    return `${words.join(' ')}: ${reply}`;
  }

  async #command(browser: number, line: string): Promise<string> {
    const port = this.#exhibit?.commands;
    if (port === undefined) throw new RangeError(NO_COMMANDS);
    return getOrAdd(this.#commandBoxes, browser, () => new CommandClient(port)).line(line);
  }

  /** Resolves with a status message when the latest test clients have deleted their keys. */
  #stopTestClients(): Promise<string> {
    this.#cleanup = this.#testClients?.stop() ?? this.#cleanup;
    if (this.#testClients !== undefined) this.#setTestClients(undefined);
    return this.#cleanup;
  }

  /** Starts or stops the test clients. Returns a status message. */
  async #toggleTestClients(isOn: boolean): Promise<string> {
    const port = this.#exhibit?.commands;
    const clock = this.#clock;
    if (port === undefined || clock === undefined) return NO_COMMANDS;
    const stopped = this.#stopTestClients();
    if (!isOn) return stopped;
    const onOperation = (operation: HistoryOperation): void => {
      this.#operations.add(operation);
      this.#newOperations.push(operation);
    };
    this.#setTestClients(new TestClients({ port, now: () => clock.now(), onOperation }));
    return `started ${TEST_CLIENTS} test clients`;
  }

  #answer(browser: number, id: number, error: string | undefined, text = ''): void {
    const isError = error !== undefined;
    this.#browsers.get(browser)?.send({ type: 'answer', id, isError, text: error ?? text });
  }

  #send(message: FromLive): void {
    this.#owner.postMessage(message);
  }
}
