/** A controller whose commands a test applies by hand, instead of servers and groups. */
import {
  decodeTopologyResult,
  encodeSettled,
  encodeTopology,
  type TopologyCommand,
} from '../../../actors/shards/controller-commands.js';
import { ControllerMachine } from '../../../actors/shards/controller-machine.js';
import {
  allGroups,
  dataGroups,
  isChanging,
  newGroup,
  nodesOn,
  type StoreLayout,
  serverOf,
} from '../../../machines/topology/layout.js';
import { nextPlacement, serversForGroup } from '../../../machines/topology/placement.js';
import { commandFor, type TopologyRequest } from '../../../machines/topology/requests.js';

export const server = (name: string) => ({ name, place: `${name}:1`, disk: `disk of ${name}` });

/** A store with two groups on these servers. Without names it is on a single server. */
export class Store {
  readonly controller = new ControllerMachine({ shards: 16 });
  unreachable: readonly string[] = [];

  constructor(...names: readonly string[]) {
    const of = (gid: number) => {
      const places = serversForGroup(names, { gid, replicas: 3 });
      return newGroup(gid, [places[0], places[1], places[2]]);
    };
    const layout = {
      ...{ version: 1, content: 'redis', shards: 16, first: { groups: 2, replicas: 3 } },
      ...{ controllers: of(0).nodes, groups: [of(1), of(2)] },
      ...(names.length > 0 && { servers: names.map(server) }),
    };
    this.apply({ type: 'adopt', layout });
    this.settle();
  }

  get layout(): StoreLayout {
    return this.controller.layout as StoreLayout;
  }

  apply(command: TopologyCommand): void {
    const result = decodeTopologyResult(this.controller.apply(encodeTopology(command)));
    if (!result.ok) throw Object.assign(new Error(result.detail), { code: result.code });
  }

  ask(request: TopologyRequest): void {
    this.apply(commandFor(request, this.layout, this.unreachable));
  }

  admit(name: string, disk = server(name).disk): void {
    this.apply({ type: 'admitServer', server: { ...server(name), disk } });
  }

  /** Does the work of the servers and groups until nothing is left to do. */
  settle(): void {
    for (let before: unknown, round = 0; before !== this.layout; round++) {
      if (round > 100) throw new Error('it never ends');
      before = this.layout;
      this.commitMembers();
      const { number } = this.controller.newest;
      for (const { gid } of dataGroups(this.layout)) {
        this.controller.apply(encodeSettled(gid, number));
      }
      this.place();
    }
  }

  commitMembers(): void {
    for (const { gid, founders, epoch = 0 } of allGroups(this.layout).filter(isChanging)) {
      this.apply({ type: 'membersCommitted', gid, generation: founders[0] ?? '', epoch });
    }
  }

  place(): void {
    const { layout, unreachable } = this;
    const command = layout.servers && nextPlacement(layout, { unreachable, givenUp: unreachable });
    if (command !== undefined) this.apply(command);
  }

  get counts(): Record<string, number> {
    const names = this.layout.servers?.map(({ name }) => name) ?? [];
    return Object.fromEntries(names.map((name) => [name, nodesOn(this.layout, name).length]));
  }

  /** No group has two replicas on one server. */
  get isSpread(): boolean {
    return allGroups(this.layout).every(({ nodes }) => {
      return new Set(nodes.map((node) => serverOf(this.layout, node))).size === nodes.length;
    });
  }
}
