/** The remote callers of a system without `join`: its relay, its ports and their shutdown. */
import type { Envelope } from '../../../../actors/ports.js';
import { Certificates } from '../../../runtime/gateway/certificates.js';
import { SocketTransport } from '../../../runtime/gateway/socket-transport.js';
import type { Listener } from '../../../runtime/gateway/transport.js';
import { describeFailure } from '../../../runtime/host/failure.js';
import type { SystemEvent } from '../../../runtime/host/system-options.js';
import { hostAndPort } from '../../../runtime/support/addresses.js';
import { usage } from '../../../runtime/support/errors.js';
import type { Timer } from '../../../runtime/support/event-loop.js';
import { refuseClients } from '../../../store/remote/refuse-clients.js';
import { CallerPort } from '../cluster/access/caller-port.js';
import { lazyAdmin } from '../cluster/access/lazy-admin.js';
import type { Operator } from '../cluster/access/operator.js';
import type { CallerStore } from '../cluster/calls/caller-registry.js';
import { Relay } from '../cluster/calls/relay.js';
import { ThreadTarget } from '../cluster/calls/thread-target.js';
import { PROCESS_LOOP as loop } from '../cluster/thread-link.js';
import type { SystemDefinition } from '../define.js';
import { controlOf } from '../messaging/frames.js';
import type { OpenSystem } from '../open-threads.js';
import type { RunningSystem, SystemOptions } from '../options.js';
import { CallerFile } from './caller-file.js';

const TICK_MS = 250;
const LOOPBACK = '127.0.0.1';
const WARNING_EVENT = 'remote_callers';
/** Without a data directory, a restart loses all state, and the callers expire with it. */
const IN_MEMORY: CallerStore = { ids: [], save: (_ids, done) => loop.soon(done) };

export class SingleServerCallers {
  readonly #opened: OpenSystem;
  readonly #dataDir: string | undefined;
  readonly #file: CallerFile | undefined;
  readonly #relay: Relay;
  readonly #stopped = Promise.withResolvers<void>();
  #port: CallerPort | undefined;
  #listener: Listener | undefined;
  /** It runs only while the relay has callers. */
  #ticker: Timer | undefined;

  /** Call this before the actors start, because they send their stored replies at once. */
  constructor(opened: OpenSystem, definition: SystemDefinition, dataDir: string | undefined) {
    this.#opened = opened;
    this.#dataDir = dataDir;
    this.#file = dataDir === undefined ? undefined : new CallerFile(dataDir, this.#warn);
    this.#relay = new Relay({
      loop,
      target: new ThreadTarget(opened, definition, () => this.#relay),
      callerStore: this.#file ?? IN_MEMORY,
      active: undefined,
      confirm: () => {},
      afterCommit: (done) => done(),
      transmit: ({ connection = 0 }, frame) => this.#port?.send(connection, frame),
    });
    const { endpoint } = opened.application;
    const own = endpoint.onMessage;
    endpoint.onMessage = (envelope: Envelope) => {
      const isRemote = envelope.rpc === 'reply' && envelope.correlation < 0;
      if (isRemote || controlOf(envelope.payload)?.kind === 'resend')
        this.#relay.fromDriver(envelope);
      if (!isRemote) own(envelope);
    };
  }

  onEvent(event: SystemEvent): void {
    const { actor: driver } = event;
    if (event.type === 'spawned' && event.incarnation > 1) {
      this.#relay.broadcast({ type: 'resend', driver });
    } else if (event.type === 'exited' && event.death.cause === 'failed') {
      const { death, restartInMs } = event;
      const error = describeFailure(death.error);
      this.#relay.broadcast({ type: 'crashed', driver, error, restartInMs });
    }
  }

  /** Rejects with `LISTEN`, or with `INPUT` for unusable certificates. */
  async listen(running: RunningSystem, options: SystemOptions): Promise<Operator> {
    const { system } = this.#opened;
    const administer = lazyAdmin(() => running);
    const port = new CallerPort({
      status: () => ({ cluster: '', reachesActors: true, clusterVersion: system.clusterVersion }),
      receive: (connection, frame) => {
        this.#relay.receiveFromCaller({ server: '', connection }, frame);
        this.#keepTicking();
      },
      administer,
    });
    this.#port = port;
    if (options.server !== undefined) {
      const reason =
        "this is its 'listen' port, for other systems: give it a peerPort, and use that";
      system.servers.acceptClient = refuseClients(reason);
    }
    const address = options.peerPort === undefined ? '' : await this.#openPeerPort(port, options);
    if (this.#dataDir !== undefined) await port.openDirectory(this.#dataDir, this.#warn);
    this.#keepTicking();
    return { administer, address, stopped: this.#stopped.promise };
  }

  /** The callers keep their further requests for the next start. */
  pause(): void {
    this.#relay.pause(
      () => true,
      () => {},
    );
  }

  /** Call this before the actors stop, so that their end does not end the subscriptions. */
  async close(): Promise<void> {
    await new Promise<void>((done) => this.#relay.flush(() => true, done));
    this.#relay.close();
    this.#listener?.close();
    this.#port?.close();
    loop.cancel(this.#ticker);
    await this.#file?.close();
    this.#stopped.resolve();
  }

  async #openPeerPort(port: CallerPort, { peerPort = 0, certs }: SystemOptions): Promise<string> {
    const transport = new SocketTransport(certs === undefined ? certs : new Certificates(certs));
    const host = certs === undefined ? LOOPBACK : '';
    this.#listener = await transport.listen({ host, port: peerPort }, (accepted) => {
      const { connection, admitClient } = accepted;
      const refusal = admitClient ? admitClient() : accepted.refusal;
      return refusal === undefined ? port.accept(connection) : refuseClients(refusal)(connection);
    });
    return hostAndPort(host || '0.0.0.0', this.#listener.port);
  }

  #keepTicking(): void {
    if (this.#relay.isIdle) return;
    this.#ticker ??= loop.every(TICK_MS, () => {
      this.#relay.tick();
      if (!this.#relay.isIdle) return;
      loop.cancel(this.#ticker);
      this.#ticker = undefined;
    });
  }

  readonly #warn = (message: string): void => {
    this.#opened.system.warn(WARNING_EVENT, message, {});
  };
}

/** Throws `USAGE`. */
export function checkPeerPort(peerPort: unknown): void {
  if (peerPort === undefined || peerPort === ((peerPort as number) & 0xffff)) return;
  throw usage(`peerPort must be a whole number from 0 to 65535, not ${String(peerPort)}`);
}
