/** The WebSocket client for a running system: it receives events and sends the user's requests. */
import type { SimAction } from '../../sim/index.js';
import {
  type BrowserRequest,
  type FromPage,
  HEARTBEAT_MS,
  type Hello,
  LIVE_PATH,
  type ToPage,
} from '../live/protocol.js';
import {
  type CommandReply,
  type ConnectionState,
  type LiveConnection,
  LivePlayer,
} from '../model/live-player.js';
import type { App } from './app.js';
import { showPlaceholder } from './dom.js';
import { momentOf, restoreSelection } from './moment.js';
import { remember, remembered } from './preferences.js';

const SELECTION = 'conclave-selection ';
const RECONNECT_MS = 1_000;
/** A system that has sent nothing for this long is not responding. */
const SILENCE_MS = 5 * HEARTBEAT_MS;
/** The close code for a wrong token; see `CLOSED_FOR`. */
const WRONG_TOKEN = 4401;
const STALE_URL =
  'The server refused the token in this URL. The token changes at each start, so open the URL ' +
  'that the server printed last.';

export class LiveSource implements LiveConnection {
  refusal: string | undefined = 'Not connected to the system.';
  hasJob = false;
  hasCommands = false;
  takesEvents = false;
  hasTestClients = false;
  state: ConnectionState = 'disconnected';
  readonly #app: App;
  readonly #token: string;
  readonly #waiting = new Map<number, (answer: CommandReply) => void>();
  #socket: WebSocket | undefined;
  #player: LivePlayer | undefined;
  #isShown = false;
  #count = 0;
  #silenceTimer = 0;

  /** `token` is the part of the URL after `#t=`. */
  constructor(app: App, token: string) {
    this.#app = app;
    this.#token = token;
    showPlaceholder('Connecting to the system …');
    window.addEventListener('pagehide', () => this.#saveSelection());
    this.#connect();
  }

  act(action: SimAction): void {
    this.#do(action, (answer) => {
      // A plain success needs no message, because its effect is visible.
      if (answer.text !== 'done') this.#app.notify(answer.text);
    });
  }

  request(request: BrowserRequest): Promise<CommandReply> {
    if (this.refusal !== undefined) return Promise.resolve({ isError: true, text: this.refusal });
    return new Promise((resolve) => this.#do(request, resolve));
  }

  #connect(): void {
    const socket = new WebSocket(`ws://${location.host}${LIVE_PATH}`);
    this.#socket = socket;
    socket.addEventListener('open', () => this.#send({ type: 'token', token: this.#token }));
    socket.addEventListener('message', ({ data }) => this.#receive(JSON.parse(String(data))));
    socket.addEventListener('close', ({ code }) => this.#closed(code));
  }

  #receive(message: ToPage): void {
    switch (message.type) {
      case 'hello':
        this.#begin(message);
        break;
      case 'events':
        this.#player?.addEvents(message.events, message.now);
        this.#setState('live');
        this.#show();
        break;
      case 'operations':
        this.#player?.addOperations(message.operations);
        this.hasTestClients = message.areRunning;
        this.#app.changed();
        break;
      case 'answer':
        this.#waiting.get(message.id)?.(message);
        this.#waiting.delete(message.id);
        break;
    }
  }

  #begin(hello: Hello): void {
    const { title, header, refusal, hasJob, hasCommands, hasHistory } = hello;
    this.takesEvents = hello.takesEvents === true;
    this.refusal = refusal ?? undefined;
    this.hasJob = hasJob;
    this.hasCommands = hasCommands;
    // After a reconnect to the same system, keep the existing recording, unless the server
    // sends the history again.
    if (this.#player?.header.seed === header.seed && !hasHistory) {
      this.#app.changed();
      return;
    }
    this.#saveSelection();
    this.#player = new LivePlayer({
      title,
      header,
      line: this,
      now: () => performance.now(),
      isMotionReduced: matchMedia('(prefers-reduced-motion: reduce)').matches,
    });
    this.#isShown = false;
  }

  /** Shows the live player when its first events have arrived. */
  #show(): void {
    if (this.#isShown || this.#player === undefined) return;
    this.#isShown = true;
    this.#app.show(this.#player);
    this.#app.setSpeed(1);
    this.#app.play(true);
    const saved = remembered(SELECTION + this.#token, 'sessionStorage');
    if (saved !== null) restoreSelection(this.#app, JSON.parse(saved));
  }

  /** Keeps the selection in a user's system across a reload and a reconnect. */
  #saveSelection(): void {
    if (!this.takesEvents || this.#app.player !== this.#player) return;
    remember(SELECTION + this.#token, JSON.stringify(momentOf(this.#app)), 'sessionStorage');
  }

  #setState(state: ConnectionState): void {
    this.state = state;
    window.clearTimeout(this.#silenceTimer);
    if (state === 'live') {
      this.#silenceTimer = window.setTimeout(() => this.#setState('not responding'), SILENCE_MS);
    }
    this.#app.changed();
  }

  #closed(code: number): void {
    this.#setState('disconnected');
    this.refusal = 'Not connected to the system.';
    for (const answer of this.#waiting.values()) {
      answer({ isError: true, text: 'Connection lost. The outcome is unknown.' });
    }
    this.#waiting.clear();
    if (code === WRONG_TOKEN) {
      this.refusal = STALE_URL;
      if (this.#isShown) this.#app.notify(STALE_URL, { isPersistent: true });
      else showPlaceholder(STALE_URL);
      return;
    }
    if (!this.#isShown) showPlaceholder('Not connected to the system. Retrying …');
    setTimeout(() => this.#connect(), RECONNECT_MS);
  }

  #do(deed: BrowserRequest, onAnswer: (answer: CommandReply) => void): void {
    const id = ++this.#count;
    this.#waiting.set(id, onAnswer);
    this.#send({ type: 'do', id, deed });
  }

  #send(message: FromPage): void {
    if (this.#socket?.readyState === WebSocket.OPEN) this.#socket.send(JSON.stringify(message));
  }
}
