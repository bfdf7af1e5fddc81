/** An `RsmEndpoint` whose `nodes` are the controller of a sharded store. */
import { type CallingEndpoint, RsmEndpoint, type RsmEndpointOptions } from '../rsm/rsm-endpoint.js';

export interface ShardEndpointOptions extends Omit<RsmEndpointOptions, 'nodes'> {
  /** The replicas of the controller. */
  readonly controllers: readonly string[];
}

export class ShardEndpoint extends RsmEndpoint {
  readonly controller: RsmEndpoint = this;

  constructor(endpoint: CallingEndpoint, now: () => number, options: ShardEndpointOptions) {
    super(endpoint, now, { ...options, nodes: options.controllers });
  }

  readdress(controllers: readonly string[]): void {
    this.moveTo(controllers);
  }
}
