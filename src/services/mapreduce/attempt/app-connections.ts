/**
 * Tells whether an app's connections are idle after its function has returned. They are idle if
 * each one has received something since its last write, and none has had any traffic since.
 */
import { createHook } from 'node:async_hooks';

/** The names of connections in `process.getActiveResourcesInfo`. */
export const CONNECTION_KINDS: ReadonlySet<string> = new Set(['TCPSocketWrap', 'PipeWrap']);
const HANDLE_TYPES = new Set(['TCPWRAP', 'TLSWRAP', 'PIPEWRAP']);
const STANDARD_FDS = [0, 1, 2];

interface Traffic {
  readonly bytesRead: number;
  readonly bytesWritten: number;
}

const NO_TRAFFIC: Traffic = { bytesRead: 0, bytesWritten: 0 };

/** The native object of a connection. */
interface Handle extends Traffic {
  readonly fd: number;
}

interface Connection {
  /** It is weak, because only the garbage collector destroys a TLS handle. */
  readonly handle: WeakRef<Handle>;
  readonly isPipe: boolean;
  atLastRead: Traffic;
}

export class AppConnections {
  /** By async id. */
  readonly #open = new Map<number, Connection>();
  readonly #hook = createHook({
    init: (id, type, _trigger, resource) => {
      if (!HANDLE_TYPES.has(type)) return;
      // An HTTP agent gives a connection a new id and a wrapper for each further request.
      const { handle: reused } = resource as { handle?: Handle };
      const handle = new WeakRef(reused ?? (resource as Handle));
      const atLastRead = reused === undefined ? NO_TRAFFIC : trafficOf(handle);
      this.#open.set(id, { handle, isPipe: type === 'PIPEWRAP', atLastRead });
    },
    before: (id) => {
      const connection = this.#open.get(id);
      if (connection === undefined) return;
      const traffic = trafficOf(connection.handle);
      if (traffic.bytesRead > connection.atLastRead.bytesRead) connection.atLastRead = traffic;
    },
    destroy: (id) => void this.#open.delete(id),
    trackPromises: false,
  });

  /** Call this before the app loads. Connections outlast attempts, so tracking never stops. */
  track(): void {
    this.#hook.enable();
  }

  /** Call this when the app's function has returned. The result tells if a connection is in use. */
  watchUse(): () => boolean {
    const atReturn = new Map(this.#open.values().map((it) => [it, trafficOf(it.handle)]));
    return () => this.#open.values().some((it) => isInUse(it, atReturn.get(it) ?? NO_TRAFFIC));
  }
}

function isInUse({ handle, isPipe, atLastRead }: Connection, atReturn: Traffic): boolean {
  if (isPipe && STANDARD_FDS.includes(handle.deref()?.fd ?? -1)) return false;
  const { bytesRead, bytesWritten } = trafficOf(handle);
  if (bytesRead > atReturn.bytesRead || bytesWritten > atReturn.bytesWritten) return true;
  // Under TLS, the reads of the TCP handle have no callback. The TLS handle decides then.
  return bytesWritten > atLastRead.bytesWritten && bytesRead === atLastRead.bytesRead;
}

function trafficOf(handle: WeakRef<Handle>): Traffic {
  const { bytesRead, bytesWritten } = handle.deref() ?? NO_TRAFFIC;
  return { bytesRead, bytesWritten };
}
