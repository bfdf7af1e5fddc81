/**
 * Runs the compiled files of a user's Raft, in the same way in Node.js and in a browser. Each
 * incarnation of each server runs them again. As in separate processes, the servers therefore share
 * no module variables, and a crash loses them.
 */
import type { AnyStateMachine } from 'xstate';
import type { Host, Raft } from './interface.js';
import { Misuse, SOURCE_SCHEME } from './misuse.js';
import { globalsFor, type ScopeOwner, xstateFor } from './module-scope.js';

/** The first file is the entry point. */
export type RaftCode = readonly RaftFile[];

interface RaftFile {
  /** The name in error messages. A file of an installed package has none. */
  readonly name: string | undefined;
  /** CommonJS, in which each statement is on its original line. */
  readonly code: string;
  /** The index of each imported file, by specifier. Any other value is a module without exports. */
  readonly imports: Readonly<Record<string, unknown>>;
}

const XSTATE_IMPORT = /^xstate(\/(actions|actors|guards))?$/;

export class RaftModule {
  /** Each server has its own copy of the statechart. The visualizer draws this one for all. */
  machine: AnyStateMachine | undefined;
  readonly #files: RaftCode;
  readonly #compiled: ((...scope: unknown[]) => () => void)[] = [];

  constructor(files: RaftCode) {
    this.#files = files;
  }

  /** Runs the files, and calls the default export. */
  create(host: Host, owner: ScopeOwner): Raft {
    const exports = this.#run(owner);
    const make = Object(exports).default ?? exports;
    if (typeof make !== 'function') {
      owner.refuse(
        'found no Raft in the file. Export a function or a class that takes the host: ' +
          'export default function createRaft(host) { … }',
      );
    }
    // With `new`, an ordinary function gives the object that it returns. An arrow has no prototype.
    const raft = make.prototype === undefined ? make(host) : new make(host);
    for (const method of ['getState', 'receive']) {
      if (typeof raft?.[method] === 'function') continue;
      owner.refuse(`has no method ${method}(). The default export must return an object with it`);
    }
    return raft;
  }

  #run(owner: ScopeOwner): unknown {
    const globals = globalsFor(owner);
    const modules: { exports: unknown }[] = [];
    const load = (at: number): unknown => {
      if (modules[at] !== undefined) return modules[at].exports;
      const module = { exports: {} };
      modules[at] = module;
      const { name, code, imports } = this.#files[at] as RaftFile;
      const require = (id: string): unknown => {
        if (XSTATE_IMPORT.test(id)) return xstateFor(owner);
        // An import of only types may remain in the compiled code.
        if (id === 'conclave/lab') return {};
        const target = imports[id];
        if (target === undefined)
          throw new Misuse(`cannot import '${id}'. Check the path, or install the package`);
        return typeof target === 'number' ? load(target) : {};
      };
      const scope = { ...globals, module, exports: module.exports, require };
      const url =
        name === undefined ? '' : `//# sourceURL=${SOURCE_SCHEME}${encodeURIComponent(name)}`;
      // The inner function lets the file declare names that the scope also has.
      this.#compiled[at] ??= new Function(
        ...Object.keys(scope),
        `return () => {${code}\n}\n${url}`,
      ) as () => () => void;
      this.#compiled[at].apply(module.exports, Object.values(scope))();
      return module.exports;
    };
    return load(0);
  }
}
