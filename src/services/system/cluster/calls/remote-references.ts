/** The application's references on a server of a cluster, which read from the active server. */
import type { AnyStateMachine } from 'xstate';
import type { Address } from '../../../../../actors/ports.js';
import { anySnapshotOf } from '../../../../runtime/xstate/snapshots.js';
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
import type { RemoteApplication, RemoteParts } from './remote-application.js';
import type { SessionLink } from './session-link.js';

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

export class RemoteReader extends SnapshotReader {
  readonly #driver: Address;
  readonly #link: () => SessionLink;

  constructor(machine: AnyStateMachine, driver: Address, link: () => SessionLink) {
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
    const snapshot = Object.assign(anySnapshotOf(this.machine, record), { status: record.status });
    return stateOf(record, snapshot, this.machine);
  }
}
