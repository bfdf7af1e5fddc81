/** A server's link to the active server. It opens a session with each new active server. */
import { assert } from '../../../../../machines/assert.js';
import type { EventLoop } from '../../../../runtime/support/event-loop.js';
import type { Relay } from './relay.js';
import { type LinkListener, type Session, SessionLink } from './session-link.js';

export interface LinkParts {
  readonly loop: EventLoop;
  readonly server: string;
  readonly slot: number;
  readonly listener: LinkListener;
  transmit(server: string, frame: readonly Uint8Array[]): void;
}

export interface ActiveServer {
  readonly server: string;
  readonly epoch: number;
  readonly version: string;
}

export class ActiveLink extends SessionLink {
  /** The server of the current or the last session. */
  active: ActiveServer | undefined;
  readonly #parts: LinkParts;

  constructor(parts: LinkParts) {
    super(parts.loop, parts.listener);
    this.#parts = parts;
  }

  /** Switches to a newer active server. Pass its relay if it is this server. */
  follow(active: ActiveServer, relay?: Relay): void {
    const { server } = this.#parts;
    assert(!relay || active.server === server, 'only the active server has a relay');
    if (this.closeReason || active.epoch <= (this.active?.epoch ?? 0)) return;
    this.active = active;
    if (relay === undefined) this.reopen();
    else this.#open(this.begin((it) => ({ send: relay.connect(server, it), stream: undefined })));
  }

  /** Ends the session with this server's own relay. */
  disconnectLocally(): void {
    if (this.session?.stream === undefined) this.session = undefined;
  }

  protected reopen(): void {
    const { server } = this.active as ActiveServer;
    this.#open(this.beginStream((frame) => this.#parts.transmit(server, frame)));
  }

  #open(session: Session): void {
    session.send({ type: 'open', slot: this.#parts.slot });
    this.resume(session);
  }
}
