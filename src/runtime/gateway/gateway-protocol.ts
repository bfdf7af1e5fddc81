/** The messages between the main thread and the gateway's thread, on a dedicated port. */

import type { Micros } from '../../../actors/ports.js';
import type { ServerIdentity } from '../router/server-identity.js';
import type { ErrorCode } from '../support/errors.js';
import type { GatewayStats } from './gateway.js';
import type { Build } from './hello.js';
import type { ClockSample } from './majority-clock.js';
import type { Place } from './transport.js';

export type ToGateway =
  /** The first message: this server's identity and the address to listen on. */
  | {
      readonly type: 'open';
      readonly cluster: string;
      readonly settings: string;
      readonly server: string;
      readonly place: Place;
      /** The directory of certificates. Without it, only servers on this machine can connect. */
      readonly certs: string | undefined;
      readonly disk: ServerIdentity | undefined;
      /** The cluster version. */
      readonly protocol: number;
      readonly build: Build;
    }
  /** Switches to a cluster version that is already stored. The gateway replies `usingVersion`. */
  | { readonly type: 'useVersion'; readonly version: number }
  /** Sets a peer's disk identity. With undefined, the next disk that it presents is accepted. */
  | { readonly type: 'know'; readonly server: string; readonly disk: ServerIdentity | undefined }
  | { readonly type: 'add'; readonly server: string; readonly place: Place | undefined }
  | { readonly type: 'remove'; readonly server: string }
  | { readonly type: 'answer'; readonly id: number; readonly answer: object }
  | { readonly type: 'takeStats' };

export type FromGateway =
  | { readonly type: 'listening'; readonly port: number }
  | { readonly type: 'failed'; readonly code: ErrorCode; readonly message: string }
  | {
      readonly type: 'changed';
      readonly server: string;
      readonly isConnected: boolean;
      readonly reason: string | undefined;
    }
  /** See `GatewayOptions.onClock`. */
  | { readonly type: 'clock'; readonly agreed: ClockSample | undefined }
  /** No connection with an older cluster version is left. */
  | { readonly type: 'usingVersion'; readonly version: number; readonly at: Micros }
  /** See `GatewayOptions.onNewerVersion`. */
  | { readonly type: 'newerVersion'; readonly version: number; readonly at: Micros }
  /** A warning for the operator. */
  | { readonly type: 'warning'; readonly at: Micros; readonly message: string }
  | {
      readonly type: 'met';
      readonly server: string;
      readonly disk: ServerIdentity;
      readonly at: Micros;
    }
  /** A question from a caller that need not be a member. The `answer` must carry the same id. */
  | {
      readonly type: 'asked';
      readonly id: number;
      readonly question: Readonly<Record<string, unknown>>;
    }
  | { readonly type: 'stats'; readonly stats: GatewayStats };
