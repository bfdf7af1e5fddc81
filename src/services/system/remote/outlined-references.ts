/** A remote caller's references. They follow the outline of the version that is active. */
import type { Address } from '../../../../actors/ports.js';
import { type CalledDriver, type ReferenceOptions, References } from '../application/references.js';
import { definitionIn, makeData } from '../cluster/calls/outline.js';
import type { RemoteApplication } from '../cluster/calls/remote-application.js';
import { RemoteReader } from '../cluster/calls/remote-references.js';
import type { SessionLink } from '../cluster/calls/session-link.js';
import { driverSpecsOf } from '../cluster/driver-specs.js';
import type { SystemDefinition } from '../define.js';
import { threadNames } from '../messaging/addresses.js';
import type { ActorState } from '../storage/records.js';

export class OutlinedReferences {
  readonly references: References;
  /** A deploy adds its new actors and families to these objects. */
  readonly all: ReturnType<References['all']>;
  definition: SystemDefinition = { actors: {} };
  readonly #application: RemoteApplication;
  readonly #link: () => SessionLink;
  readonly #names = {
    ...threadNames(this.definition, ''),
    actors: new Set<Address>(),
    families: new Set<string>(),
  };
  readonly #called = new Map<Address, CalledDriver>();
  #outline = '';

  constructor(application: RemoteApplication, link: () => SessionLink, options: ReferenceOptions) {
    const { endpoint, caller } = application;
    this.#application = application;
    this.#link = link;
    this.references = new References(endpoint, this.#names, this.#called, { ...options, caller });
    this.all = this.references.all();
  }

  /** The references to an actor that a deploy has removed stay, and reject with `NO_SUCH_ACTOR`. */
  follow(outline: string): void {
    if (outline === this.#outline) return;
    this.#outline = outline;
    this.definition = definitionIn(outline);
    for (const [driver, spec] of driverSpecsOf(this.definition)) {
      const { machine, persist = false } = spec;
      const reader =
        this.#called.get(driver)?.reader ?? new DataReader(machine, driver, this.#link);
      reader.machine = machine;
      this.#called.set(driver, { reader, persists: persist });
      this.#application.drivers.set(driver, spec);
    }
    const { actors, families } = threadNames(this.definition, '');
    for (const name of actors) this.#names.actors.add(name);
    for (const name of families) this.#names.families.add(name);
    const current = this.references.all();
    Object.assign(this.all.actors, current.actors);
    Object.assign(this.all.families, current.families);
    Object.assign(this.all.deadLetters, current.deadLetters);
  }
}

class DataReader extends RemoteReader {
  protected override decodeRecord(bytes: Uint8Array): ActorState {
    const state = super.decodeRecord(bytes);
    makeData(state.snapshot);
    return state;
  }
}
