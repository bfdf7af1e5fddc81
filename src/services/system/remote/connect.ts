/** `connectSystem`: the references of a system that runs in other processes. */
import { hasClusterVersion8 } from '../../../../actors/cluster-version.js';
import { concatenate } from '../../../../actors/codec/bytes.js';
import { abortable, abortableStart, signalOf } from '../../../runtime/support/aborted.js';
import { ConclaveError, messageOf, usage } from '../../../runtime/support/errors.js';
import { checkOptions, type NamesOf, STRING } from '../../../runtime/support/misspelt.js';
import { sleep } from '../../../runtime/support/timers.js';
import type { ServerStatus } from '../../../store/remote/client-protocol.js';
import {
  CONNECT_OPTIONS,
  type ConnectOptions,
  dialInRounds,
  routeToServers,
  withinConnectTimeout,
} from '../../../store/remote/first-connection.js';
import { NODE_PORTS } from '../../../store/remote/node-ports.js';
import { ServerConnector } from '../../../store/remote/server-connector.js';
import type { ProcessTelemetry } from '../application/process-telemetry.js';
import { CallerLink } from '../cluster/calls/caller-link.js';
import type { Admission } from '../cluster/calls/messages.js';
import { RemoteApplication } from '../cluster/calls/remote-application.js';
import { reportedHealth } from '../cluster/calls/reported-health.js';
import { decodeFrame } from '../cluster/calls/stream.js';
import type { ConnectedSystem, ConnectSystemOptions } from './connected-system.js';
import { CHECK_DIRECTORY, directoryFailure, routeToDirectory } from './directory-route.js';
import { OutlinedReferences } from './outlined-references.js';

const OPTIONS: NamesOf<ConnectSystemOptions> = {
  ...CONNECT_OPTIONS,
  dataDir: STRING,
  telemetry: 0,
};
const DRAIN_MS = 2_000;
const POLL_MS = 10;

/** `roundsMax` limits the attempts at each server, for a command that must fail quickly. */
export function connect(
  options: ConnectSystemOptions,
  roundsMax = Infinity,
): Promise<ConnectedSystem> {
  checkOptions('connectSystem', options, OPTIONS);
  const { servers, dataDir, certs } = options;
  if ((servers === undefined) === (dataDir === undefined) || dataDir === '') {
    throw usage(
      "connectSystem needs either 'servers', or the 'dataDir' of a system on this machine",
    );
  }
  if (dataDir !== undefined && certs !== undefined) {
    throw usage("'certs' is only for 'servers'; leave it out with 'dataDir'");
  }
  return abortableStart('connectSystem', signalOf(options), async () => {
    const open = (telemetry?: ProcessTelemetry): Promise<ConnectedSystem> =>
      withinConnectTimeout(options, (over) =>
        new RemoteCaller(options).open(over, roundsMax, telemetry),
      );
    if (options.telemetry === undefined) return open();
    const { ProcessTelemetry } = await import('../application/process-telemetry.js');
    const telemetry = new ProcessTelemetry(options.telemetry);
    return telemetry.watch(open(telemetry));
  });
}

class RemoteCaller {
  readonly #dataDir: string | undefined;
  readonly #connector: ServerConnector;
  readonly #link: CallerLink;
  readonly #application: RemoteApplication;
  readonly #references: OutlinedReferences;
  readonly #admitted = Promise.withResolvers<void>();
  /** Set by the first connection. */
  #status!: ServerStatus;
  readonly #cluster = { clusterVersion: () => this.#status.clusterVersion };
  #closing: Promise<void> | undefined;

  constructor(options: ConnectSystemOptions) {
    const { dataDir } = options;
    const { loop } = NODE_PORTS;
    const route = dataDir ? routeToDirectory(dataDir) : routeToServers(options as ConnectOptions);
    const link = () => this.#link;
    this.#dataDir = dataDir;
    this.#application = new RemoteApplication({ definition: { actors: {} }, loop, slot: 0, link });
    this.#references = new OutlinedReferences(this.#application, link, {
      cluster: this.#cluster,
      assertCapacity: () => {
        for (const { code, message } of this.#status.shortages)
          throw new ConclaveError(code, message);
      },
    });
    this.#link = new CallerLink({
      loop,
      transmit: (frame) => this.#connector.pool.primary?.connection.sendFrame(concatenate(frame)),
      listener: {
        onAdmitted: (...given) => this.#onAdmitted(...given),
        onRefused: this.#admitted.reject,
        onSession: () => this.#application.onSession(),
        onMessage: (message) => this.#application.onMessage(message),
      },
    });
    this.#connector = new ServerConnector(
      { content: 'system', role: 'caller', ...route },
      NODE_PORTS,
      {
        status: (status) => {
          this.#status = status;
        },
        frame: (frame) => this.#link.receive(decodeFrame(frame)),
        rerouted: () => this.#link.onRoute(),
        notified: () => {},
        expectsNotifications: () => true,
        holdsLease: () => false,
        takeOver: (done) => done(false),
        failed: (error) => this.#fail(error),
      },
    );
    this.#admitted.promise.catch(() => {});
  }

  async open(
    over: AbortSignal,
    roundsMax: number,
    telemetry?: ProcessTelemetry,
  ): Promise<ConnectedSystem> {
    try {
      await this.#dial(over, roundsMax);
      if (!hasClusterVersion8(this.#cluster)) {
        throw usage('connectSystem needs cluster version 8, so upgrade all servers first');
      }
      await abortable('the connection', over, () => this.#admitted.promise).catch((error) => {
        if (!over.aborted) throw error;
        const problem = 'a server has answered, but no active server has admitted this caller';
        throw new ConclaveError('UNREACHABLE', `${problem}; check 'conclave admin status'`);
      });
    } catch (error) {
      this.#disconnect(error as Error);
      throw error;
    }
    const close = (): Promise<void> => {
      this.#closing ??= this.#close();
      return this.#closing;
    };
    telemetry?.collectFrom(this.#references.references);
    const health = () => this.#health();
    return { ...this.#references.all, health, close, [Symbol.asyncDispose]: close };
  }

  async #dial(over: AbortSignal, roundsMax: number): Promise<void> {
    const dataDir = this.#dataDir;
    const round = async () => {
      const failure = await this.#connector.connectUntil(over);
      return failure && dataDir ? directoryFailure(dataDir, failure) : failure;
    };
    await dialInRounds(round, over, { roundsMax, ...(dataDir && { remedy: CHECK_DIRECTORY }) });
  }

  #onAdmitted({ caller, outline }: Admission, expiredUpTo: number): void {
    this.#references.follow(outline);
    this.#application.identify(caller, expiredUpTo);
    // The first report of health follows in the same batch, before the promise's callbacks run.
    this.#admitted.resolve();
  }

  #health(): ReturnType<ConnectedSystem['health']> {
    const { health: report, admission } = this.#link;
    const { definition, references } = this.#references;
    const health = reportedHealth(definition, report, {
      isClosed: references.closed !== undefined,
    });
    const active = admission?.active;
    if (active === undefined) return health;
    return { ...health, cluster: { ...active, canRunActors: false, active: report && active } };
  }

  async #close(): Promise<void> {
    const closed = new ConclaveError('CLOSED', 'the connection to the system is closed');
    const { endpoint } = this.#application;
    this.#references.references.closed = closed;
    for (let ms = 0; endpoint.openCount > 0 && ms < DRAIN_MS; ms += POLL_MS) await sleep(POLL_MS);
    await new Promise<void>((done) => this.#link.leave(done));
    this.#disconnect(closed);
  }

  /** The servers now belong to another cluster, or refuse this caller for good. */
  #fail(cause: unknown): void {
    const message = `the caller cannot use the system any more, and closes: ${messageOf(cause)}`;
    const closed = new ConclaveError('CLOSED', message, { cause });
    if (this.#link.admission !== undefined) NODE_PORTS.warn('CLOSED', message);
    this.#admitted.reject(cause);
    this.#references.references.closed ??= closed;
    this.#closing ??= Promise.resolve();
    this.#disconnect(closed);
  }

  #disconnect(reason: Error): void {
    this.#link.close(reason);
    this.#application.endpoint.close();
    this.#connector.close();
  }
}
