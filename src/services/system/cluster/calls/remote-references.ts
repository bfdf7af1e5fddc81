/** The application's references on a server of a cluster, which read from the active server. */
import { type AnyStateMachine, createMachine, type StateValue } from 'xstate';
import type { Address } from '../../../../../actors/ports.js';
import { snapshotOf } from '../../../../runtime/xstate/snapshots.js';
import {
  type CalledDriver,
  type ReferenceOptions,
  References,
} from '../../application/references.js';
import { type Asker, REAL_CLOCK, SnapshotReader } from '../../application/snapshot-reader.js';
import { threadNames } from '../../messaging/addresses.js';
import { type ActorState, readRecord, stateOf } from '../../storage/records.js';
import type { Question } from '../../threads/feed.js';
import type { Cancel } from '../table/client.js';
import type { ActiveLink } from './active-link.js';
import type { RemoteApplication, RemoteParts } from './remote-application.js';

export function remoteReferences(
  { endpoint, caller, drivers }: RemoteApplication,
  { definition, link }: RemoteParts,
  options: Pick<ReferenceOptions, 'assertCapacity' | 'cluster'>,
): References {
  const called = new Map<Address, CalledDriver>();
  for (const [driver, { machine, persist = false }] of drivers) {
    called.set(driver, { reader: new RemoteReader(machine, driver, link), persists: persist });
  }
  return new References(endpoint, threadNames(definition, ''), called, { caller, ...options });
}

class RemoteReader extends SnapshotReader {
  readonly #driver: Address;
  readonly #link: () => ActiveLink;

  constructor(machine: AnyStateMachine, driver: Address, link: () => ActiveLink) {
    super(machine, REAL_CLOCK);
    this.#driver = driver;
    this.#link = link;
  }

  ask(question: Question, asker: Asker): Cancel {
    return this.#link().ask(this.#driver, question, asker);
  }

  override outageText(): string {
    if (this.#link().health !== undefined) return '';
    const remedy = 'check that a majority of the servers runs, and that this one can reach them';
    return `, because no server is active; ${remedy}`;
  }

  /** During a deploy, the record may come from a version whose machine has other states. */
  protected override decodeRecord(bytes: Uint8Array): ActorState {
    const record = readRecord(bytes);
    const stored = { ...record, children: {} };
    const snapshot =
      snapshotOf(this.machine, stored) ??
      snapshotOf(createMachine({ id: record.machine, ...statesOf(record.value) }), stored);
    return stateOf(record, Object.assign(snapshot as never, { status: record.status }));
  }
}

/** The configuration of a machine that has exactly the states of this value. */
function statesOf(value: StateValue): object {
  const regions = Object.entries(typeof value === 'string' ? { [value]: {} } : value);
  const states = Object.fromEntries(regions.map(([key, it = {}]) => [key, statesOf(it)]));
  if (regions.length === 0) return {};
  return regions.length === 1 ? { initial: regions[0]?.[0], states } : { type: 'parallel', states };
}
