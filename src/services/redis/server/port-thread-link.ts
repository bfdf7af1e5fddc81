/**
 * The main thread's handle to the Redis thread. It opens the ports at startup and after each
 * restart of the thread. It also tells the thread which replicas are alive, and runs admin commands
 * on the thread's behalf.
 */

import type { MessagePort } from 'node:worker_threads';
import type { SharedThreadOptions, SystemEvent } from '../../../runtime/host/system-options.js';
import { ConclaveError, messageOf } from '../../../runtime/support/errors.js';
import { listenError } from '../../../runtime/support/listening.js';
import { setImmediate, sleep } from '../../../runtime/support/timers.js';
import type { Replicas } from '../../../store/replicas/replicas.js';
import type { Peers } from '../../../store/topology/peers.js';
import type {
  Administered,
  FromPortThread,
  PortOfGroup,
  PortThreadInput,
  ToPortThread,
} from '../port/port-thread-protocol.js';

const MODULE = new URL('../port-thread.js', import.meta.url);
export const PORT_THREAD_NAME = 'redis-port';
const DRAIN_MS_MAX = 4_000;

export interface PortThreadLinkOptions {
  readonly replicas: Replicas;
  /** Undefined on a single server. */
  readonly peers: Pick<Peers, 'onOutage'> | undefined;
  readonly input: PortThreadInput;
  /** Undefined if the Redis server has a thread of its own. */
  readonly sharedThread: SharedThreadOptions | undefined;
  /** The ports to open at startup. */
  readonly ports: readonly PortOfGroup[];
  /** Runs an admin command. Resolves with its output, or rejects with the error. */
  readonly administer: (words: readonly string[]) => Promise<string>;
}

export class PortThreadLink {
  readonly #options: PortThreadLinkOptions;
  #channel: MessagePort | undefined;
  #ports: readonly PortOfGroup[];
  #listeners: ((message: FromPortThread) => void)[] = [];
  /** The latest report of each type. A restarted thread receives them again. */
  readonly #reports = new Map<string, ToPortThread>();
  #isOpen = false;
  #isClosing = false;

  constructor(options: PortThreadLinkOptions) {
    this.#options = options;
    this.#ports = options.ports;
    const { events, lifecycle } = options.replicas;
    events.on('actor', (event) => this.#handleEvent(event));
    events.on('reachable', (node, isAlive) =>
      this.#post({ type: isAlive ? 'lives' : 'died', node }),
    );
    events.on('controllers', (nodes) => this.#report({ type: 'controllers', nodes }));
    events.on('announced', () => this.#post({ type: 'announced' }));
    events.on('memory', (memory, syncMicros) =>
      this.#report({ type: 'memory', memory, syncMicros }),
    );
    events.on('disk', (space) => this.#report({ type: 'space', space }));
    events.on('fullDisks', (disks) => this.#report({ type: 'fullDisks', disks }));
    events.on('cutOff', (why) => this.#post({ type: 'cutOff', why }));
    const { peers } = options;
    if (peers) peers.onOutage = (outage) => this.#report({ type: 'outage', ...outage });
    lifecycle.onConflictChange(() => {
      this.#report({ type: 'conflict', why: lifecycle.conflict });
      this.#post({ type: 'cutOff', why: lifecycle.conflict });
    });
  }

  /** The open ports, with the numbers that were actually bound. */
  get ports(): readonly PortOfGroup[] {
    return this.#ports;
  }

  /** Starts the Redis thread without opening a port. */
  async begin(): Promise<void> {
    const { replicas, input, sharedThread } = this.#options;
    const supervision = { restart: 'onFailure' } as const;
    await replicas.system.spawn({
      name: PORT_THREAD_NAME,
      module: MODULE,
      exportName: 'portThread',
      input,
      supervision,
      sharedThread,
    });
  }

  /** Opens the ports and resolves when every shard is available. Rejects with `LISTEN`. */
  async open(): Promise<void> {
    this.#isOpen = true;
    await this.#request({ type: 'open', ports: this.#ports }, 'ready');
  }

  /** Opens a port for a group that is about to join. Rejects with `LISTEN`. */
  async add(port: PortOfGroup): Promise<void> {
    await this.#request({ type: 'open', ports: [port] }, 'opened');
  }

  /** Handles an actor lifecycle event. */
  #handleEvent(event: SystemEvent): void {
    if (event.type === 'log') return;
    const { type, actor } = event;
    if (actor !== PORT_THREAD_NAME) {
      this.#post({ type: type === 'exited' ? 'died' : 'lives', node: actor });
    } else if (type === 'spawned') {
      // Each incarnation of the Redis thread needs a new channel.
      setImmediate(() => this.#connect());
    }
  }

  /** Drains the server. Resolves when all accepted requests are answered, or after a timeout. */
  async close(): Promise<void> {
    this.#isClosing = true;
    const drained = this.#request({ type: 'drain' }, 'drained');
    await Promise.race([drained, sleep(DRAIN_MS_MAX, { ref: false })]).catch(() => {});
    this.#channel?.close();
    this.#channel = undefined;
  }

  #connect(): void {
    if (this.#isClosing) return;
    this.#channel?.close();
    const { system, layout, isDead } = this.#options.replicas;
    const channel = system.channel(PORT_THREAD_NAME);
    this.#channel = channel;
    channel.on('message', (message: FromPortThread) => this.#handleMessage(message));
    for (const report of this.#reports.values()) this.#post(report);
    for (const node of layout.nodes.filter(isDead)) {
      this.#post({ type: 'died', node: layout.addressOf(node) });
    }
    if (this.#isOpen) this.#post({ type: 'open', ports: this.#ports });
  }

  #handleMessage(message: FromPortThread): void {
    if (message.type === 'opened') {
      const others = this.#ports.filter(({ gid }) => message.ports.every((it) => it.gid !== gid));
      this.#ports = [...others, ...message.ports];
    } else if (message.type === 'administer') void this.#administer(message.id, message.words);
    else if (message.type === 'tlsRefused') this.#reportRefusal(message.client, message.reason);
    else if (message.type === 'warning')
      this.#options.replicas.warn(PORT_THREAD_NAME, message.message);
    for (const listen of [...this.#listeners]) listen(message);
  }

  #reportRefusal(client: string, reason: string): void {
    const logged = { event: 'tls_refused', level: 'warn', source: 'redis port' } as const;
    this.#options.replicas.health.report({
      ...logged,
      message: `refused ${client}: ${reason}`,
      fields: { client },
    });
  }

  async #administer(id: number, words: readonly string[]): Promise<void> {
    let outcome: Administered;
    try {
      outcome = { text: await this.#options.administer(words) };
    } catch (error) {
      const isTyped = error instanceof ConclaveError && error.code !== 'USAGE';
      outcome = { error: `${isTyped ? error.code : 'ERR'} ${messageOf(error)}` };
    }
    this.#post({ type: 'administered', id, outcome });
  }

  #report(message: ToPortThread): void {
    this.#reports.set(message.type, message);
    this.#post(message);
  }

  #post(message: ToPortThread): void {
    this.#channel?.postMessage(message);
  }

  /** Sends a request and waits for an answer of this type. Rejects if a port cannot be opened. */
  #request(request: ToPortThread, type: FromPortThread['type']): Promise<void> {
    return new Promise((resolve, reject) => {
      const listen = (message: FromPortThread): void => {
        if (message.type !== type && message.type !== 'refused') return;
        this.#listeners = this.#listeners.filter((it) => it !== listen);
        if (message.type === 'refused') reject(listenError(this.#options.input.host, message));
        else resolve();
      };
      this.#listeners.push(listen);
      this.#post(request);
    });
  }
}
