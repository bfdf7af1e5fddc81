/**
 * Finds the machines of a file where they are created, in the same way in Node.js and in the
 * player. `markFactories` has added the calls of this class's public methods to the file.
 */
import { type AnyStateMachine, createMachine, setup } from 'xstate';
import { isMachine } from '../../../runtime/chart-model/extract.js';
import { messageOf } from '../../../runtime/support/errors.js';
import { type Bundle, runBundle } from './bundle.js';
import { ConfigRepair } from './config-repair.js';
import { candidatesIn } from './exports.js';
import { repeatably } from './repeatably.js';
import { isStandIn, standIn, standInUses, used } from './stand-in.js';
import { type Replacement, StandInHost } from './stand-in-host.js';

/** How long an asynchronous function may take to create its machine. */
const FACTORY_MS = 1000;

interface WatchedMachine {
  /** Identifies the machine in each run of the same bundle. */
  readonly key: string;
  /** The name of its export, variable or function. */
  readonly name: string;
  readonly machine: AnyStateMachine;
}

export interface WatchResult {
  /** `unknown` has the stand-ins that make the chart incomplete. */
  readonly machines: readonly (WatchedMachine & { readonly unknown: readonly string[] })[];
  readonly replaced: readonly Replacement[];
}

export class MachineWatch {
  readonly uses = standInUses;
  readonly #host: StandInHost;
  /** The machines of each call of `createMachine` in the file's text, by the call's number. */
  readonly #sites = new Map<number, WatchedMachine[]>();
  /** The machines that an imported function has created for the file. */
  readonly #indirect: WatchedMachine[] = [];
  readonly #factories: { readonly sites: Set<number>; call(): unknown }[] = [];
  readonly #unknown = new Map<unknown, string[]>();
  /** The errors that XState has thrown for an invalid configuration. */
  readonly #mistakes = new Set<unknown>();
  /** The site whose function is being called with stand-ins. */
  #wanted = -1;
  /** The count of stand-in uses before that call. Passing an argument counts as a use. */
  #usesBeforeCall = 0;
  /** A replay fakes the clock only until the first `await`, so the factories need this copy. */
  readonly #time = Date.now();

  private constructor(bundle: Bundle) {
    const xstate = {
      createMachine: this.#watched(createMachine),
      setup: (given: object) => this.#watchedSetup(setup(given)),
    };
    this.#host = new StandInHost(bundle[0], { xstate, globals: { __watch: this } });
  }

  /** Rejects if the file itself has a mistake. */
  static async run(bundle: Bundle): Promise<WatchResult> {
    standInUses.count = 0;
    const watch = new MachineWatch(bundle);
    const exports = await runBundle(bundle, watch.#host);
    const exported = Object.entries({ default: exports, ...Object(exports) })
      .sort(([a], [b]) => Number(a === 'default') - Number(b === 'default'))
      .flatMap(([name, value]) => {
        const machines = isStandIn(value) ? [] : candidatesIn(value).filter(isMachine);
        return machines.map((machine, at) => ({ key: `${name} ${at}`, name, machine }));
      });
    const errors = await watch.#callFactories();
    watch.#host.isLoading = false;
    // The largest machine is usually the parent of the others.
    const sizeOf = (it: WatchedMachine): number => Reflect.get(it.machine, 'idMap').size;
    const created = [...watch.#sites.values()].flat().sort((a, b) => sizeOf(b) - sizeOf(a));
    const own = [...exported, ...created];
    if (own.length === 0 && errors.length > 0) throw errors[0];
    const machines = (own.length > 0 ? own : watch.#indirect)
      .filter(({ machine }, at, all) => {
        return all.findIndex((it) => it.machine.config === machine.config) === at;
      })
      .map((it) => ({ ...it, unknown: watch.#unknown.get(it.machine.config) ?? [] }));
    return { machines, replaced: [...watch.#host.replaced.values()] };
  }

  /** The file's imports have run, and its own code starts. */
  start(): void {
    this.#indirect.length = 0;
  }

  created<T>(site: number, name: string, machine: T): T {
    const known = this.#sites.get(site) ?? [];
    if (isMachine(machine) && (known.length === 0 || this.#wanted < 0)) {
      this.#sites.set(site, [...known, { key: `${site} ${known.length}`, name, machine }]);
    }
    return machine;
  }

  /** Registers a function that contains these sites. `owner` is the function, or its object. */
  factory<T>(sites: readonly number[], call: (owner: T) => unknown, owner: T): T {
    const open = sites.filter((it) => !this.#sites.has(it));
    if (open.length > 0) this.#factories.push({ sites: new Set(open), call: () => call(owner) });
    return owner;
  }

  /** The fields that have a default are left undefined. */
  argument(name: string, optional: readonly string[]): object {
    this.#host.note(name, 'argument');
    return used(standIn(name, Object.fromEntries(optional.map((key) => [key, undefined]))));
  }

  /** Returns the object for a method. If the constructor throws, the fields are stand-ins. */
  instance(type: { prototype: object }, construct: () => object): object {
    try {
      return construct();
    } catch {
      const fields = this.argument('this', []);
      const get = (own: object, key: string) => Reflect.get(key in own ? own : fields, key);
      return new Proxy(Object.create(type.prototype), { get });
    }
  }

  /** Decides a condition that lies between the start of a function and the wanted site. */
  branch(ifTrue: readonly number[], ifFalse: readonly number[]): boolean | undefined {
    if (ifTrue.includes(this.#wanted)) return true;
    return ifFalse.includes(this.#wanted) ? false : undefined;
  }

  value(line: number, name: string, compute: () => unknown): unknown {
    const { count } = standInUses;
    try {
      return compute();
    } catch (error) {
      this.recover(line, count, error);
      return standIn(name);
    }
  }

  /** Ignores the error of a statement only if the statement has used a stand-in since `count`. */
  recover(line: number, count: number, error: unknown): void {
    if (this.#isMistake(error, this.#wanted < 0 ? count : this.#usesBeforeCall)) throw error;
    this.#host.note(`line ${line}`, messageOf(error));
  }

  #isMistake(error: unknown, usesBefore: number): boolean {
    if (this.#mistakes.has(error) || error instanceof ReferenceError) return true;
    return usesBefore === standInUses.count;
  }

  /** Returns the errors of the functions that have not created their machine. */
  async #callFactories(): Promise<unknown[]> {
    const errors = new Map<number, unknown>();
    // A call registers the functions inside the called one, and the loop visits those too.
    for (const { sites, call } of this.#factories) {
      for (const site of sites) {
        if (this.#sites.has(site)) continue;
        this.#wanted = site;
        this.#usesBeforeCall = standInUses.count;
        try {
          const result = repeatably(this.#time, call);
          if (result instanceof Promise && !this.#sites.has(site)) {
            await Promise.race([result, new Promise((end) => setTimeout(end, FACTORY_MS))]);
          }
        } catch (error) {
          if (!this.#sites.has(site) && this.#isMistake(error, this.#usesBeforeCall)) throw error;
          errors.set(site, error);
        }
      }
    }
    this.#wanted = -1;
    const failed = [...errors].filter(([site]) => !this.#sites.has(site));
    for (const [site, error] of failed) this.#host.note(`machine ${site + 1}`, messageOf(error));
    return failed.map(([, error]) => error);
  }

  #watched(create: (config: never, implementations: never) => AnyStateMachine): unknown {
    return (given: object, implementations: never) => {
      try {
        const { config, unknown } = new ConfigRepair(given);
        const machine = create(config as never, implementations);
        this.#unknown.set(machine.config, [...unknown]);
        this.#indirect.push({ key: String(this.#indirect.length), name: 'default', machine });
        return machine;
      } catch (error) {
        this.#mistakes.add(error);
        throw error;
      }
    };
  }

  #watchedSetup(made: { createMachine: unknown; extend: unknown }): object {
    const { createMachine, extend } = Object(made);
    return {
      ...made,
      createMachine: this.#watched(createMachine),
      extend: (given: object) => this.#watchedSetup(extend(given)),
    };
  }
}
