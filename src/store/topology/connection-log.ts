/** Reports the connections to other servers, and warns only of real outages. */
import { SWITCHING } from '../../runtime/gateway/hello.js';
import type { ServerEvent } from '../../runtime/host/system-options.js';
import { clearTimeout, setTimeout } from '../../runtime/support/timers.js';

/** A server may be starting for this long without a warning. */
const STARTUP_MS = 5_000;
/** The refusals of a healthy server that is starting or restarting. */
const BOOTING = /still bootstrapping|not confirmed|does not list/;
/** The other reasons that occur before a server's first start. Any other is a warning at once. */
const NOT_LISTENING = /connection refused|closed the connection/;
/** The reasons that occur when a server's process has ended. */
const GONE = /connection refused|closed the connection|ECONNRESET|EPIPE/;

type Log = (server: string, message: string, level: 'info' | 'warn', isConnected: boolean) => void;

export class ConnectionLog {
  readonly #log: Log;
  readonly #startupMs: number;
  /** The servers whose startup is over: they have been connected, or have caused a warning. */
  readonly #started = new Set<string>();
  /** The latest failure of each server that may be starting, and the timer for its warning. */
  readonly #starting = new Map<string, { message: string; readonly timer: NodeJS.Timeout }>();
  /** For each server in an outage, the kind of failure that the last warning reported. */
  readonly #warned = new Map<string, string>();
  /** The servers that have announced a planned stop, and have not connected since. */
  readonly #stopping = new Set<string>();
  #isClosed = false;

  constructor(log: Log, startupMs = STARTUP_MS) {
    this.#log = log;
    this.#startupMs = startupMs;
  }

  expectStop(server: string): void {
    this.#stopping.add(server);
  }

  report({ server, isConnected, reason = '' }: ServerEvent): void {
    const message = `cannot be reached: ${reason}`;
    const isStarting =
      BOOTING.test(reason) || (!this.#started.has(server) && NOT_LISTENING.test(reason));
    if (isConnected) {
      this.#stopping.delete(server);
      this.#endStartup(server);
      // The end of an outage is logged at the same level as its start.
      this.#log(server, 'is connected', this.#warned.delete(server) ? 'warn' : 'info', true);
    } else if (reason === SWITCHING) {
      this.#log(server, message, 'info', false);
    } else if (!isStarting) {
      this.#warn(server, message);
    } else {
      if (this.#isClosed) return;
      const warn = () => this.#warn(server, this.#starting.get(server)?.message ?? message);
      const timer = this.#starting.get(server)?.timer ?? setTimeout(warn, this.#startupMs);
      this.#starting.set(server, { message, timer });
      this.#log(server, message, 'info', false);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const server of this.#starting.keys()) this.#endStartup(server);
  }

  #warn(server: string, message: string): void {
    this.#endStartup(server);
    // The connections to a server that exits are closed and refused in turns. That is one failure.
    const kind = GONE.test(message) ? 'gone' : message;
    if (this.#warned.get(server) === kind) return;
    this.#warned.set(server, kind);
    const isPlanned = kind === 'gone' && this.#stopping.delete(server);
    this.#log(server, isPlanned ? 'has stopped in a planned shutdown' : message, 'warn', false);
  }

  #endStartup(server: string): void {
    clearTimeout(this.#starting.get(server)?.timer);
    this.#starting.delete(server);
    this.#started.add(server);
  }
}
