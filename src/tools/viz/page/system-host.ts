/** Supplies the imports and the environment variables of a user's system in the browser. */

import { listText } from '../../../runtime/support/list-of.js';
import * as define from '../../../services/system/define.js';
import * as peers from '../../../services/system/messaging/peers.js';
import * as checker from '../../checker/public.js';
import type { Variables } from '../model/build-status.js';
import type { Bundle, BundledFile } from '../play/bundle.js';
import { standInUses } from '../play/stand-in.js';
import { StandInHost } from '../play/stand-in-host.js';

const PACKAGE = 'conclave/system';
const NODE_CRYPTO = /^(node:)?crypto$/;

export class SystemHost extends StandInHost {
  /** The environment variables that the code has read, and that the server has not supplied. */
  readonly missingVariables = new Set<string>();
  readonly #variables: Variables;

  constructor(bundle: Bundle, variables: Variables) {
    super(bundle[0], { xstate: {}, globals: {} });
    this.#variables = variables;
  }

  /** Says how a run in the browser may differ from the search. Empty if it cannot. */
  get warning(): string {
    // Stubs replace the invokes, so most modules never use their stand-ins, and get no warning.
    const usesStandIn = standInUses.first !== undefined && this.replaced.size > 0;
    const { missingVariables: missing } = this;
    const given = Object.keys(this.#variables).filter((it) => this.#variables[it] !== null);
    const sentences = [
      usesStandIn && this.standInText,
      usesStandIn && 'The code has used a stand-in, so a run here may differ from one in Node.js.',
      missing.size > 0 &&
        `This page lacks ${variablesText([...missing])}, so a run here may differ from the ` +
          'search. Read each variable by its name while the module loads.',
      given.length > 0 &&
        `This page uses ${variablesText(given)}. A saved page or trace may show the ` +
          `${given.length === 1 ? 'value' : 'values'}.`,
    ];
    return sentences.filter(Boolean).join(' ');
  }

  get standInText(): string {
    const names = [...this.replaced.keys()].join(', ');
    return names && `Stand-ins that do nothing replace ${names}.`;
  }

  override provide(id: string): object | undefined {
    if (id === 'conclave/checker') return { ...checker };
    if (id !== PACKAGE) return super.provide(id);
    return { ...define, ...peers };
  }

  /** The browser has a part of `node:crypto`, so only the rest is a stand-in. */
  override replace(importer: BundledFile, id: string, error: unknown, exports: unknown): object {
    const standIn = super.replace(importer, id, error, exports);
    if (!NODE_CRYPTO.test(id)) return standIn;
    const module: object = new Proxy(standIn, {
      get: (_, key) => Reflect.get(Object.hasOwn(known, key) ? known : standIn, key),
    });
    const known = {
      default: module,
      webcrypto: crypto,
      randomUUID: () => crypto.randomUUID(),
      getRandomValues: (array: Uint8Array<ArrayBuffer>) => crypto.getRandomValues(array),
    };
    return module;
  }

  /** An installed package gets no variables. */
  protected override environmentOf(file: BundledFile): object {
    if (!file.isOwn) return super.environmentOf(file);
    const set = Object.entries(this.#variables).filter(([, value]) => value !== null);
    const read = (name: string | symbol): string | symbol => {
      const isKnown = typeof name === 'symbol' || name in this.#variables;
      if (!isKnown) this.missingVariables.add(name);
      return name;
    };
    return new Proxy(Object.fromEntries(set), {
      get: (known, name) => Reflect.get(known, read(name)),
      has: (known, name) => read(name) in known,
    });
  }
}

function variablesText(names: readonly string[]): string {
  return `the environment ${names.length === 1 ? 'variable' : 'variables'} ${listText(names)}`;
}
