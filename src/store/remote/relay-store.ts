/** The parts of a `Store` that the relay uses. The simulator implements only these. */
import type { Address } from '../../../actors/ports.js';
import type { Endpoint } from '../../runtime/host/endpoint.js';
import type { Store } from '../store.js';

type Replicas = Store['replicas'];
type Peers = NonNullable<Store['topology']['peers']>;
type PeersField =
  'address' | 'addresses' | 'configurationFallback' | 'restoredFrom' | 'unservedNodes';

interface RelayPeers extends Pick<Peers, PeersField> {
  readonly availability: Omit<Peers['availability'], 'unserved'>;
}

export type RelayEndpoint = Pick<Endpoint, 'call' | 'send' | 'onMessage' | 'onNotice' | 'nodeDied'>;

export interface RelayStore {
  readonly shards: number;
  readonly topology: {
    readonly description: Store['topology']['description'];
    readonly peers?: RelayPeers | undefined;
  };
  readonly replicas: {
    readonly rsm: Pick<Replicas['rsm'], 'sessionTtlMicros'>;
    readonly layout: Pick<Replicas['layout'], 'nodes' | 'voters' | 'controllers' | 'addressOf'>;
    readonly health: Pick<Replicas['health'], 'collectors' | 'callFailed'>;
    readonly lifecycle: Pick<Replicas['lifecycle'], 'isStopping' | 'conflict' | 'onStateChange'>;
    readonly capacity:
      | Partial<Pick<NonNullable<Replicas['capacity']>, 'shortage' | 'fullShards'>>
      | undefined;
    readonly events: {
      on(event: 'cutOff' | 'memory' | 'disk' | 'fullDisks', listener: () => void): void;
    };
    readonly system: {
      readonly clusterVersion: number;
      readonly servers: { readonly peerNames: Iterable<string> };
      endpoint(name: Address): RelayEndpoint;
    };
    addDeathListener(endpoint: RelayEndpoint): void;
    isDead(node: Address): boolean;
  };
}
