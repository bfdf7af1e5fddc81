/**
 * Copies and encodes the user's values. Flattening replaces everything that the encoding cannot
 * represent with a marked object, and reviving reverses that. Actors are stored as their addresses.
 */
import { isDeepStrictEqual } from 'node:util';
import { bytesOf, stringOf } from '../../../../actors/codec/byte-strings.js';
import { encodeInPool } from '../../../../actors/codec/positional.js';
import {
  builtInClassOf,
  hasPrivateMembers,
  kindOf,
  opaqueClassOf,
  prototypesOf,
} from '../../../runtime/structured/built-ins.js';
import { decodeStructured, encodeStructured } from '../../../runtime/structured/structured.js';
import {
  isTemporalClass,
  TEMPORAL_ADVICE,
  temporalOf,
  temporalText,
} from '../../../runtime/structured/temporal.js';
import { ADDRESS, type Address, addressOf } from './address.js';
import { type Class, type Constants, isPlain } from './constants.js';
import {
  builtInOf,
  copyOfError,
  ERRORS,
  isError,
  listedNameOf,
  needsCopyOfError,
  storedErrors,
} from './errors.js';

/** The field that marks a replaced value. It holds an address, or the type of the replacement. */
const MARK = 'conclave$ref';
/** The built-in classes that the encoding represents. */
const NATIVE = new Set(['Date', 'RegExp', 'ArrayBuffer', 'Map', 'Set']);
/** The built-in classes that are stored as their text. */
const TEXTUAL = new Map<unknown, new (text: string) => object>([
  ['URL', URL],
  ['URLSearchParams', URLSearchParams],
]);
/** After this many different warnings, the earlier ones may be repeated. */
const WARNINGS_MAX = 1_000;
const warned = new Set<string>();
/**
 * A step shares most objects of a large state with the previous state, so they are checked only
 * once. The first objects of a copy are usually new, and cost more to remember than to check.
 */
const checked = new WeakSet<object>();
const ALWAYS_CHECKED = 8;

type Fields = Record<string, unknown>;
export type Convert = (value: unknown) => unknown;

export interface FlattenOptions {
  readonly constants: Constants;
  /** Returns the data of a machine's snapshot. */
  dataOf(snapshot: never): unknown;
  /** Each copy of an error keeps about this many bytes; default: no limit. */
  readonly errorBytesMax?: number | undefined;
  /** Set below cluster version 8, where a Temporal value is refused. */
  readonly lacksTemporal?: boolean;
  /** Called for each error that is stored as a copy; see `errors.ts`. */
  readonly onCopiedError?: (() => void) | undefined;
}

/** Returns the address to store, which may be shortened. */
type Shorten = (address: Address) => Partial<Address>;

export interface ReviveOptions {
  readonly constants: Constants;
  resolve(address: Partial<Address>): unknown;
  /** Rebuilds a machine's snapshot from its data. */
  snapshot(data: never): unknown;
}

/** Copies plain data, and keeps everything else. The caller may then change the original. */
export function copyOf<T>(value: T): T {
  return isFlat(value) ? { ...value } : (replaced(value, (it) => it) as T);
}

/** Copies plain data like `copyOf`, and replaces everything else. */
export function replaced(value: unknown, replace: Convert): unknown {
  return new ReplacingCopier(replace).copy(value);
}

/** Copies plain data like `copyOf`, and replaces each actor or reference. */
export function rebind<T>(value: T, resolve: (address: Address) => unknown): T {
  if (isFlat(value)) return { ...value };
  return replaced(value, (it) => {
    const address = addressOf(it);
    return address === undefined ? it : resolve(address);
  }) as T;
}

/**
 * Copies plain data like `copyOf`, and replaces each getter by its value. The machine has no
 * control over the getters in a library's result, so those must not fail its step.
 */
export function withGetterValues<T>(value: T, constants: Constants): T {
  return new GetterCopier(constants).copy(value) as T;
}

/**
 * Returns a function that makes storable copies. That function throws a TypeError for a value that
 * would not work after a restore.
 */
export function flattener(options: FlattenOptions, shorten: Shorten): Convert {
  const copier = new Flattener(options, shorten);
  return (value) => copier.copy(value);
}

/** Returns a function that reverses `flattener`. Objects stay shared between its calls. */
export function reviver(options: ReviveOptions): Convert {
  const copier: Copier = new ReplacingCopier((it) => revived(it as Fields, options, copier));
  return (value) => copier.copy(value);
}

/** Copies a flattened value for display. Unlike a reviver, it needs none of the user's code. */
export function displayed(value: unknown, nameOf: (address: Partial<Address>) => string): unknown {
  const copier: Copier = new ReplacingCopier((it) => {
    const { [MARK]: type, name, data } = it as Fields;
    if (type === undefined) return it;
    if (typeof type === 'object') return `[actor ${nameOf(type as Partial<Address>)}]`;
    if (type === 'constant') return `[constant ${name}]`;
    if (isTemporalClass(type)) return temporalOf(type, data as string);
    if (type !== 'error') return copier.copy(data);
    const [, hidden, fields] = data as [unknown, Fields, Fields];
    return Error.prototype.toString.call({ ...hidden, ...fields });
  });
  return copier.copy(value);
}

/** The address in a flattened actor or reference. */
export function storedAddressOf(reference: unknown): Partial<Address> | undefined {
  return Object(reference)[MARK];
}

/** Compares two flattened values, and ignores the stack traces of their errors. */
export function isEquivalent(a: unknown, b: unknown): boolean {
  const copier: Copier = new ReplacingCopier((it) => {
    if (!(MARK in (it as Fields))) return it;
    const copy = copier.copyFields(it as Fields);
    if (copy[MARK] === 'error') delete (copy['data'] as Fields[])[1]?.['stack'];
    return copy;
  });
  return isDeepStrictEqual(copier.copy(a), copier.copy(b));
}

/** Encodes a flattened value as a string with one character per byte. */
export function encode(value: unknown): string {
  return stringOf(encodeStructured(value, { isStrict: false }, encodeInPool));
}

export function decode(encoded: string): unknown {
  return decodeStructured(bytesOf(encoded));
}

/** Emits a process warning, unless this process has already emitted it. */
export function warnOnce(message: string, code = 'CONCLAVE_STORED_VALUE'): void {
  if (warned.has(message)) return;
  if (warned.size === WARNINGS_MAX) warned.clear();
  warned.add(message);
  process.emitWarning(message, { type: 'ConclaveWarning', code });
}

/** Makes deep copies that keep cycles and shared objects. */
abstract class Copier {
  readonly #copies = new Map<unknown, unknown>();

  /** Returns the replacement for a value that is not plain data. */
  protected abstract replace(value: unknown, place: string): unknown;

  /** Sees each array and other built-in object that is copied. */
  protected checkBuiltIn(_value: object, _place: string): void {}

  /** `place` is the name of the enclosing field. */
  copy(value: unknown, place = ''): unknown {
    if (typeof value === 'function' || typeof value === 'symbol') {
      return this.replace(value, place);
    }
    if (typeof value !== 'object' || value === null) return value;
    const known = this.#copies.get(value);
    if (known !== undefined) return known;
    if (Array.isArray(value)) {
      if (value.constructor !== Array && !isNative(value)) return this.replace(value, place);
      this.checkBuiltIn(value, place);
      const copy = this.begin(value, value.slice());
      for (let at = 0; at < copy.length; at++) {
        if (needsCopy(copy[at])) copy[at] = this.copy(copy[at], place);
      }
      return copy;
    }
    if (ADDRESS in value || MARK in value || isSnapshot(value)) return this.replace(value, place);
    return isPlain(value)
      ? this.copyFields(value as Fields, place)
      : this.#copyInstance(value, place);
  }

  copyFields(value: Fields, _place = ''): Fields {
    // Spreading defines the fields, so assigning to `__proto__` below cannot set the prototype.
    const copy = this.begin(value, { ...value });
    for (const name in copy) {
      const field = copy[name];
      if (needsCopy(field) && Object.hasOwn(copy, name)) copy[name] = this.copy(field, name);
    }
    return copy;
  }

  /** Registers a copy before its contents are copied, because they may refer to it. */
  begin<T>(value: unknown, copy: T): T {
    this.#copies.set(value, copy);
    return copy;
  }

  #copyInstance(value: object, place: string): unknown {
    const kind = kindOf(value);
    const isEncodable = (NATIVE.has(kind) || ArrayBuffer.isView(value)) && isNative(value);
    if (!isEncodable) return this.replace(value, place);
    if (NATIVE.has(kind)) this.checkBuiltIn(value, place);
    if (kind === 'Map') {
      const copy = this.begin(value, new Map());
      for (const [key, item] of value as Map<unknown, unknown>) {
        copy.set(this.copy(key, place), this.copy(item, place));
      }
      return copy;
    }
    if (kind !== 'Set') return value;
    const copy = this.begin(value, new Set());
    for (const item of value as Set<unknown>) copy.add(this.copy(item, place));
    return copy;
  }
}

class ReplacingCopier extends Copier {
  protected readonly replace: Convert;

  constructor(replace: Convert) {
    super();
    this.replace = replace;
  }
}

/** Copies a class instance only if a restore would copy its fields, and those have a getter. */
class GetterCopier extends Copier {
  readonly #constants: Constants;
  #getters = 0;

  constructor(constants: Constants) {
    super();
    this.#constants = constants;
  }

  override copyFields(value: Fields): Fields {
    if (accessorOf(value) !== undefined) this.#getters++;
    return super.copyFields(value);
  }

  protected replace(value: unknown): unknown {
    if (typeof value !== 'object' || value === null || ADDRESS in value) return value;
    if (isPlain(value) || isError(value) || this.#constants.nameOf(value)) return value;
    const prototypes = prototypesOf(value);
    const isListed = this.#constants.nameOf(value.constructor) !== undefined;
    if (isListed ? hidesState(value) : prototypes.some(hasMembers)) return value;
    const before = this.#getters;
    const copy = Object.setPrototypeOf(this.copyFields(value as Fields), prototypes[0] as object);
    return this.begin(value, this.#getters > before ? copy : value);
  }
}

class Flattener extends Copier {
  readonly #options: FlattenOptions;
  readonly #shorten: Shorten;
  /** The error whose fields are being copied. */
  #error: Error | undefined;
  /** Describes the outermost class instance whose fields are being copied. */
  #owner: string | undefined;
  #objects = 0;

  constructor(options: FlattenOptions, shorten: Shorten) {
    super();
    this.#shorten = shorten;
    this.#options = options;
  }

  override copyFields(value: Fields, place = ''): Fields {
    if (this.#objects++ < ALWAYS_CHECKED) this.#checkFields(value, place);
    else if (!checked.has(value) && this.#checkFields(value, place)) checked.add(value);
    return super.copyFields(value);
  }

  /** Refuses a getter, and warns of the other losses. Returns false for a getter in an error. */
  #checkFields(value: object, place: string): boolean {
    const accessor = warnOfLostFields(value, place);
    if (accessor === undefined) return true;
    const problem = `the getter '${accessor}'${place === '' ? '' : ` at '${place}'`}`;
    const advice = "store its value, or move the getter to a class in the option 'constants'";
    if (this.#error === undefined) throw new TypeError(`${problem} cannot be stored; ${advice}`);
    warnOfLoss(place, `the getter '${accessor}', and has only its last value`);
    return false;
  }

  protected override checkBuiltIn(value: object, place: string): void {
    const added = addedPropertyOf(value);
    if (added !== undefined) warnOfLoss(place, `the property '${String(added)}'`);
  }

  protected replace(value: unknown, place: string): unknown {
    const options = this.#options;
    const address = addressOf(value);
    if (address !== undefined) return { [MARK]: this.copy({ ...this.#shorten(address) }, place) };
    const name = options.constants.nameOf(value);
    if (name !== undefined) return { [MARK]: 'constant', name };
    if (typeof value === 'symbol' && Symbol.keyFor(value) !== undefined) {
      return { [MARK]: 'symbol', data: Symbol.keyFor(value) };
    }
    if (typeof value !== 'object' || value === null) {
      return this.#refuse(`a ${typeof value}`, place, "list it in the option 'constants'");
    }
    if (MARK in value) return this.#refuse(`the reserved field '${MARK}'`, place, 'rename it');
    if (isSnapshot(value)) return this.#mark(value, 'snapshot', options.dataOf(value as never));
    if (Buffer.isBuffer(value)) return this.#mark(value, 'Buffer', new Uint8Array(value));
    const kind = kindOf(value);
    if (TEXTUAL.has(kind) && isNative(value)) return this.#mark(value, kind, String(value));
    if (isTemporalClass(builtInClassOf(value))) {
      if (options.lacksTemporal) return this.#refuse(`a ${kind}`, place, TEMPORAL_ADVICE);
      return this.#mark(value, kind, temporalText(kind, value));
    }
    if (isError(value)) return this.#flattenError(value, place);
    return this.#flattenInstance(value, place);
  }

  #mark(value: object, type: string, data: unknown, name?: string): Fields {
    const marked = this.begin<Fields>(value, { [MARK]: type, name });
    marked['data'] = this.copy(data);
    return marked;
  }

  #flattenInstance(value: object, place: string): unknown {
    const type = value.constructor as Class | undefined;
    const name = this.#options.constants.nameOf(type);
    const { toJSON } = value as { toJSON?(): unknown };
    if (name !== undefined && type?.fromJSON && toJSON) {
      return this.#mark(value, 'json', toJSON.call(value), name);
    }
    const className = type?.name || 'a class';
    const listed = `{ ${className} } in the option 'constants'`;
    const prototypes = prototypesOf(value);
    const isOpaque = hidesState(value);
    if (name !== undefined && !isOpaque) {
      this.#checkFields(value, place);
      const outer = this.#owner;
      this.#owner ??= `the ${className} at '${place}'`;
      const marked = this.#mark(value, 'instance', { ...value }, name);
      this.#owner = outer;
      return marked;
    }
    if (name === undefined && !prototypes.some(hasMembers) && !opaqueClassOf(value)) {
      warnOnce(`a restored ${className} is a plain object; to keep its class, list ${listed}`);
      return this.copyFields(value as Fields, place);
    }
    const advice = isOpaque
      ? `it has private state, so add toJSON() and a static fromJSON(), and list ${listed}`
      : `list ${listed}`;
    const shared = 'list the object itself there if all instances share it';
    return this.#refuse(`an instance of ${className}`, place, `${advice}, or ${shared}`);
  }

  #flattenError(given: Error, place: string): Fields {
    const { constants, errorBytesMax, onCopiedError } = this.#options;
    const isCopied = needsCopyOfError(given, constants);
    if (isCopied) onCopiedError?.();
    const error = isCopied ? copyOfError(given, constants, errorBytesMax) : given;
    const name = listedNameOf(error, constants);
    if (name !== undefined && hasPrivateFields(error)) warnOfLoss(place, 'its private fields');
    const hidden: Fields = { name: error.name, message: error.message };
    for (const key of Object.getOwnPropertyNames(error)) hidden[key] = error[key as keyof Error];
    for (const key of Object.keys(error)) delete hidden[key];
    const outer = this.#error;
    this.#error = error;
    try {
      return this.#mark(given, 'error', [builtInOf(error)?.name, hidden, { ...error }], name);
    } finally {
      this.#error = outer;
    }
  }

  /** The errors of libraries often hold sockets and the like, which must not block an instance. */
  #refuse(what: string, place: string, advice: string): undefined {
    const problem = `${what}${place === '' ? '' : ` at '${place}'`} cannot be stored`;
    if (this.#error === undefined) {
      const owner = this.#owner ? `, or list ${this.#owner} that holds it` : '';
      throw new TypeError(`${problem}; ${advice}${owner}`);
    }
    warnOnce(`${problem}, so a restored ${this.#error.constructor.name} lacks that field`);
    return undefined;
  }
}

function warnOfLoss(place: string, loss: string): void {
  const what = place === '' ? 'a stored object' : `the object at '${place}'`;
  warnOnce(`after a restore, ${what} lacks ${loss}; keep data in ordinary fields`);
}

/** Warns of the parts that a copy of an object's fields lacks, but returns an accessor's name. */
function warnOfLostFields(value: object, place: string): string | undefined {
  if (Object.getPrototypeOf(value) === null) warnOfLoss(place, 'its null prototype');
  for (const name of Object.getOwnPropertyNames(value)) {
    const field = Object.getOwnPropertyDescriptor(value, name) as PropertyDescriptor;
    if (field.get || field.set) return name;
    if (!field.enumerable) warnOfLoss(place, `the property '${name}'`);
  }
  const [symbol] = Object.getOwnPropertySymbols(value);
  if (symbol !== undefined) warnOfLoss(place, `the property '${String(symbol)}'`);
  return undefined;
}

function accessorOf(value: object): string | undefined {
  return Object.getOwnPropertyNames(value).find((name) => {
    return !('value' in (Object.getOwnPropertyDescriptor(value, name) as PropertyDescriptor));
  });
}

/** Whether a prototype has more than its `constructor`. */
function hasMembers(prototype: object): boolean {
  return Reflect.ownKeys(prototype).length !== 1;
}

function hasPrivateFields(error: object): boolean {
  return /\.#[\w$]/.test(String(error.constructor));
}

/** A restore loses the properties that were added to an array or another built-in object. */
function addedPropertyOf(value: object): string | symbol | undefined {
  // Listing the keys of a long array is slow, and counting its values is not.
  if (Array.isArray(value) && Object.values(value).length === value.length) {
    return Object.getOwnPropertySymbols(value)[0];
  }
  if (kindOf(value) === 'RegExp' && (value as RegExp).lastIndex !== 0) return 'lastIndex';
  // Added properties follow the built-in ones.
  const last = Reflect.ownKeys(value).at(-1);
  return last === 'length' || last === 'lastIndex' ? undefined : last;
}

function revived(stored: Fields, options: ReviveOptions, copier: Copier): unknown {
  const { [MARK]: type, name, data } = stored;
  if (type === undefined) return stored;
  if (typeof type === 'object') return options.resolve(copier.copy(type) as Partial<Address>);
  const constant = name === undefined ? undefined : options.constants.get(name as string);
  const { prototype } = (constant ?? {}) as Class;
  switch (type) {
    case 'constant':
      return constant;
    case 'symbol':
      return Symbol.for(data as string);
    case 'snapshot':
      return copier.begin(stored, options.snapshot(copier.copy(data) as never));
    case 'Buffer':
      return copier.begin(stored, Buffer.from(data as Uint8Array));
    case 'json':
      return copier.begin(stored, (constant as Class).fromJSON?.(copier.copy(data)));
    case 'instance':
      return define(copier.begin(stored, Object.create(prototype)), copier.copy(data), true);
    case 'error': {
      const [builtIn, hidden, fields] = data as [string | undefined, Fields, Fields];
      const error = copier.begin(stored, emptyError(builtIn, hidden));
      storedErrors.add(error);
      if (prototype !== undefined) Object.setPrototypeOf(error, prototype);
      return define(define(error, copier.copy(hidden), false), copier.copy(fields), true);
    }
  }
  if (isTemporalClass(type)) return copier.begin(stored, temporalOf(type, data as string));
  const textual = TEXTUAL.get(type);
  if (textual === undefined) throw new Error(`it holds an unknown '${type}'; upgrade Conclave`);
  return copier.begin(stored, new textual(data as string));
}

function emptyError(builtIn: string | undefined, { name, message }: Fields): Error {
  if (builtIn === 'DOMException') return new DOMException(String(message), String(name));
  const { prototype } = ERRORS.find((it) => it.name === builtIn) ?? Error;
  return Object.setPrototypeOf(new Error(), prototype);
}

/** Unlike an assignment, this calls no setter of the class. */
function define<T>(target: T, fields: unknown, enumerable: boolean): T {
  for (const [key, value] of Object.entries(fields as Fields)) {
    Object.defineProperty(target, key, { value, enumerable, writable: true, configurable: true });
  }
  return target;
}

/** Whether the value is a plain object without nested objects, as most events are. */
function isFlat(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || ADDRESS in value) return false;
  if (Object.getPrototypeOf(value) !== Object.prototype) return false;
  for (const name in value) if (typeof (value as Fields)[name] === 'object') return false;
  return true;
}

function needsCopy(value: unknown): boolean {
  return typeof value === 'object' || typeof value === 'function' || typeof value === 'symbol';
}

/** False for an instance of a subclass, such as a `Buffer`. */
function isNative(value: object): boolean {
  return value.constructor?.name === kindOf(value);
}

/** Whether the value is the snapshot of a machine. */
function isSnapshot(value: object): boolean {
  return (
    '_nodes' in value && 'matches' in value && typeof (value as Fields)['hasTag'] === 'function'
  );
}

/** Whether an instance keeps state that its fields do not show. */
function hidesState(value: object): boolean {
  const lacksClass = prototypesOf(value).some((it) => it.constructor === Object);
  return lacksClass || opaqueClassOf(value) !== undefined || hasPrivateMembers(value);
}
