/** The messages between the main thread and the gateway's thread, on a dedicated port. */

import type { MessagePort } from 'node:worker_threads';
import type { Micros } from '../../../actors/ports.js';
import type { ServerIdentity } from '../router/server-identity.js';
import type { ErrorCode } from '../support/errors.js';
import type { GatewayEvent, GatewayStats } from './gateway.js';
import type { Identity } from './hello.js';
import type { Place } from './transport.js';

export type ToGateway =
  /** The first message: this server's identity and the address to listen on. */
  | {
      readonly type: 'open';
      readonly identity: Omit<Identity, 'instance'>;
      readonly place: Place;
      /** The directory of certificates. Without it, only servers on this machine can connect. */
      readonly certs: string | undefined;
    }
  /** Switches to a cluster version that is already stored. The gateway replies `usingVersion`. */
  | { readonly type: 'useVersion'; readonly version: number }
  /** Sets a peer's disk identity. With undefined, the next disk that it presents is accepted. */
  | { readonly type: 'know'; readonly server: string; readonly disk: ServerIdentity | undefined }
  | { readonly type: 'add'; readonly server: string; readonly place: Place | undefined }
  | { readonly type: 'remove'; readonly server: string }
  | { readonly type: 'answer'; readonly id: number; readonly answer: object }
  | { readonly type: 'takeStats' };

/** Each message carries the time at which the gateway sent it. */
export type FromGateway = GatewayMessage & { readonly at: Micros };

export type GatewayMessage =
  | GatewayEvent
  | { readonly type: 'listening'; readonly port: number }
  | { readonly type: 'failed'; readonly code: ErrorCode; readonly message: string }
  /** A question from a caller that need not be a member. The `answer` must carry the same id. */
  | {
      readonly type: 'asked';
      readonly id: number;
      readonly question: Readonly<Record<string, unknown>>;
    }
  /** The channel for the connections of remote clients; see `client-tunnel.ts`. */
  | { readonly type: 'tunnel'; readonly tunnel: MessagePort }
  | { readonly type: 'stats'; readonly stats: GatewayStats };
