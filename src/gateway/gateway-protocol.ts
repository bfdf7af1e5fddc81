/** What a system and its gateway's thread say to each other, over a port of their own. */

import type { Micros } from '../../actors/ports.js';
import type { ErrorCode } from '../errors.js';
import type { ServerIdentity } from '../router/server-identity.js';
import type { GatewayStats } from './gateway.js';
import type { ClockSample } from './majority-clock.js';
import type { Place } from './transport.js';

export type ToGateway =
  /** First: who this server is, and where it listens. */
  | {
      readonly type: 'open';
      readonly cluster: string;
      readonly server: string;
      readonly place: Place;
      /** The folder of certificates; undefined: only servers of this machine can be reached. */
      readonly certs: string | undefined;
      readonly disk: ServerIdentity | undefined;
    }
  /** By what disk a server is known; undefined: by the one that it comes with next. */
  | { readonly type: 'know'; readonly server: string; readonly disk: ServerIdentity | undefined }
  | { readonly type: 'add'; readonly server: string; readonly place: Place }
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
  /** For the operator. */
  | { readonly type: 'warning'; readonly at: Micros; readonly message: string }
  | {
      readonly type: 'met';
      readonly server: string;
      readonly disk: ServerIdentity;
      readonly at: Micros;
    }
  /** Somebody who need not be a member asks; `answer` has the same id. */
  | {
      readonly type: 'asked';
      readonly id: number;
      readonly question: Readonly<Record<string, unknown>>;
    }
  | { readonly type: 'stats'; readonly stats: GatewayStats };
