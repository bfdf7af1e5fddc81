/**
 * Finds the machines of a file where they are created, in the same way in Node.js and in the
 * player. `markFactories` has added the calls of this class's public methods to the file.
 */
import { type AnyStateMachine, createMachine, setup } from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { isMachine } from '../../../runtime/chart-model/extract.js';
import { messageOf } from '../../../runtime/support/errors.js';
import { type Bundle, runBundle } from './bundle.js';
import { ConfigRepair, GUARD_CREATORS } from './config-repair.js';
import { candidatesIn } from './exports.js';
import { repeatably } from './repeatably.js';
import { isStandIn, standIn, standInUses, used } from './stand-in.js';
import { type Replacement, StandInHost } from './stand-in-host.js';
import type { ChartGaps } from './stand-in-report.js';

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
  readonly machines: readonly (WatchedMachine & ChartGaps)[];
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
  /** The lines in which a stand-in has decided a part of the configuration, by site. */
  readonly #uncertainLines = new Map<number, Set<number>>();
  #siteLines: readonly number[] = [];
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
      ...GUARD_CREATORS,
      createMachine: this.#watched(createMachine),
      setup: (given: object) => this.#watchedSetup(setup(given)),
      // An actor never ends here, because its promises and delays do not run.
      toPromise: standIn('toPromise'),
      waitFor: standIn('waitFor'),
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
    // The file may have caught XState's error itself.
    if (watch.#siteLines.length > 0) errors.push(...watch.#mistakes);
    if (own.length === 0 && errors.length > 0) throw errors[0];
    const machines = (own.length > 0 ? own : watch.#indirect)
      .filter(({ machine }, at, all) => {
        return all.findIndex((it) => it.machine.config === machine.config) === at;
      })
      .map((it) => ({ ...it, ...watch.#gapsOf(it.machine) }));
    return { machines, replaced: [...watch.#host.replaced.values()] };
  }

  #gapsOf({ config }: AnyStateMachine): ChartGaps {
    const lines = [...this.#uncertainLines]
      .filter(([site]) => this.#sites.get(site)?.some((it) => it.machine.config === config))
      .flatMap(([, all]) => [...all]);
    return { unknown: this.#unknown.get(config) ?? [], uncertainLines: lines };
  }

  /**
   * The file's imports have run, and its own code starts. Reading each of its globals lists even a
   * misspelled name that only a guard or an action uses.
   */
  start(siteLines: number[], globals: [name: string, line: number, read: () => unknown][]): void {
    this.#indirect.length = 0;
    this.#mistakes.clear();
    this.#siteLines = siteLines;
    for (const [name, line, read] of globals) {
      this.#host.globalLines.set(name, line);
      try {
        read();
      } catch {
        // A forgotten import from XState throws again in the line that uses it.
      }
    }
  }

  /** Checks a value that decides the states or transitions of these sites. */
  decision<T>(sites: readonly number[], line: number, usesBefore: number, value: T): T {
    if (isStandIn(value) || usesBefore !== standInUses.count) this.#noteUncertain(sites, line);
    return value;
  }

  #noteUncertain(sites: readonly number[], line: number): void {
    for (const site of sites) getOrAdd(this.#uncertainLines, site, () => new Set()).add(line);
  }

  /** Names an unknown delay after its code. Two keys that are NaN would overwrite each other. */
  delay(code: string, value: unknown): unknown {
    return value === undefined || Number.isNaN(value) ? standIn(code) : value;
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

  /** Replaces a value that lies between the start of a function and the wanted site. */
  steer(sites: readonly number[], replacement: () => unknown, value?: unknown): unknown {
    return sites.includes(this.#wanted) ? replacement() : value;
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

  /**
   * Ignores the error of a statement only if the statement has used a stand-in since `count`. The
   * statement would have changed the configuration of `sites`.
   */
  recover(line: number, count: number, error: unknown, sites: readonly number[] = []): void {
    if (this.#isMistake(error, this.#wanted < 0 ? count : this.#usesBeforeCall)) throw error;
    this.#host.note(`line ${line}`, messageOf(error));
    this.#noteUncertain(sites, line);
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
    for (const [site, line] of this.#siteLines.entries()) {
      const reason = errors.has(site) ? `: ${messageOf(errors.get(site))}` : '';
      if (this.#sites.has(site)) errors.delete(site);
      else this.#host.note(`the machine in line ${line}`, `not created${reason}`);
    }
    return [...errors.values()];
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
