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
import { exportedMachines, type FoundMachine } from './exports.js';
import { repeatably } from './repeatably.js';
import { isStandIn, outsideProject, standIn, standInUses, unknownValue, used } from './stand-in.js';
import { type Replacement, StandInHost } from './stand-in-host.js';
import type { ChartGaps } from './stand-in-report.js';
import { createActor } from './without-effects.js';

/** How long an asynchronous function may take to create its machine. */
const FACTORY_MS = 1000;

export interface WatchedMachine extends FoundMachine, ChartGaps {
  readonly isExported: boolean;
  /** The error message if the machine uses a name that a file of the project does not export. */
  readonly missingExport: string | undefined;
}

export interface WatchResult {
  readonly machines: readonly WatchedMachine[];
  readonly replaced: readonly Replacement[];
  /** Each names a call of `createMachine` that has created no machine. */
  readonly warnings: readonly string[];
  /** The first stand-in or environment variable that the project has used while it loaded. */
  readonly firstUse: string | undefined;
  /** The error message for the first missing export that any code has read. */
  readonly firstMissing: string | undefined;
}

export class MachineWatch {
  readonly uses = standInUses;
  readonly #host: StandInHost;
  /** The machines of each call of `createMachine` in the file's text, by the call's number. */
  readonly #sites = new Map<number, FoundMachine[]>();
  /** The machines that an imported function has created for the file. */
  readonly #indirect: FoundMachine[] = [];
  readonly #factories: { readonly sites: Set<number>; call(): unknown }[] = [];
  /** By the machine's configuration. */
  readonly #gaps = new Map<unknown, ChartGaps>();
  /** By site, the lines in which a stand-in has decided a part of the configuration. */
  readonly #uncertainLines = new Map<number, Map<number, unknown>>();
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
      setup: (given: object) => this.#watchedSetup(outsideProject(() => setup(given))),
      createActor,
      interpret: createActor,
      // An actor never ends here, because its promises and delays do not run.
      toPromise: standIn('toPromise'),
      waitFor: standIn('waitFor'),
    };
    this.#host = new StandInHost(bundle[0], { xstate, globals: { __watch: this } });
  }

  /** Rejects if the file itself has a mistake. */
  static async run(bundle: Bundle): Promise<WatchResult> {
    Object.assign(standInUses, { count: 0, first: undefined, iterated: new Set() });
    const watch = new MachineWatch(bundle);
    const exports = Object(await runBundle(bundle, watch.#host));
    // As in Node.js, `module.exports` is the default export, whose fields also count as exports.
    const named = exports.__esModule ? exports : { default: exports };
    const layers = [named, named.default].filter((it) => it && !isStandIn(it));
    const exported = exportedMachines(layers.flatMap((it) => Object.entries(it)));
    const firstUse = standInUses.first;
    const errors = await watch.#callFactories({ mayFail: exported.length > 0 });
    watch.#host.isLoading = false;
    // The largest machine is usually the parent of the others.
    const sizeOf = (it: FoundMachine): number => Reflect.get(it.machine, 'idMap').size;
    const created = [...watch.#sites.values()].flat().sort((a, b) => sizeOf(b) - sizeOf(a));
    const own = [...exported, ...created];
    // The file may have caught XState's error itself.
    const thrown = watch.#siteLines.length > 0 ? [...errors.values(), ...watch.#mistakes] : [];
    if (own.length === 0 && thrown.length > 0) throw thrown[0];
    const isNew = ({ machine }: FoundMachine, at: number, all: FoundMachine[]): boolean =>
      at < exported.length || all.findIndex((it) => it.machine.config === machine.config) === at;
    const machines = (own.length > 0 ? own : watch.#indirect).filter(isNew).map((it) => {
      return { ...watch.#checked(it), isExported: exported.includes(it) };
    });
    const warnings = watch.#siteLines.flatMap((line, site) => {
      const why = errors.has(site) ? messageOf(errors.get(site)) : 'its line has not run';
      return watch.#sites.has(site) ? [] : `the machine in line ${line} is not shown: ${why}`;
    });
    const replaced = [...watch.#host.replaced.values()];
    const firstMissing = watch.#host.missingExports.firstRead;
    return { machines, replaced, warnings, firstUse, firstMissing };
  }

  #checked(found: FoundMachine): Omit<WatchedMachine, 'isExported'> {
    const { config } = found.machine;
    const lines = [...this.#uncertainLines]
      .filter(([site]) => this.#sites.get(site)?.some((it) => it.machine.config === config))
      .flatMap(([, all]) => [...all]);
    const gaps = this.#gaps.get(config);
    const missingExport = this.#host.missingExports.usedBy(found.machine, [gaps, lines]);
    return { ...found, ...gaps, uncertainLines: lines.map(([line]) => line), missingExport };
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
        outsideProject(read);
      } catch {
        // A forgotten import from XState throws again in the line that uses it.
      }
    }
  }

  /** Checks a value that decides the states or transitions of these sites. */
  decision<T>(sites: readonly number[], line: number, usesBefore: number, value: T): T {
    if (isStandIn(value) || usesBefore !== standInUses.count)
      this.#noteUncertain(sites, line, value);
    return value;
  }

  #noteUncertain(sites: readonly number[], line: number, value?: unknown): void {
    for (const site of sites)
      getOrAdd(this.#uncertainLines, site, () => new Map()).set(line, value);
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
  argument(name: string, optional: readonly string[]): object | undefined {
    this.#host.note(name, 'argument');
    return used(
      name,
      unknownValue(name, Object.fromEntries(optional.map((key) => [key, undefined]))),
    );
  }

  /** Returns the object for a method. If the constructor throws, the fields are stand-ins. */
  instance(type: { prototype: object }, construct: () => object): object {
    try {
      return construct();
    } catch {
      const fields = Object(this.argument('this', []));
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

  /** Returns the errors of the calls, by site. Unless `mayFail`, a mistake is thrown instead. */
  async #callFactories({ mayFail }: { readonly mayFail: boolean }): Promise<Map<number, unknown>> {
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
          if (this.#sites.has(site)) continue;
          if (!mayFail && this.#isMistake(error, this.#usesBeforeCall)) throw error;
          errors.set(site, error);
        }
      }
    }
    this.#wanted = -1;
    return errors;
  }

  #watched(create: (config: never, implementations: never) => AnyStateMachine): unknown {
    return (given: object, implementations: never) => {
      try {
        const { config, unknown } = outsideProject(() => new ConfigRepair(given));
        const machine = outsideProject(() => create(config as never, implementations));
        this.#gaps.set(machine.config, {
          unknown: [...unknown],
          iterated: [...standInUses.iterated],
        });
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
