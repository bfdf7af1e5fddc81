/**
 * Lets later threads run the code that an earlier thread has loaded, even if its files have since
 * been edited or deleted. The first thread records how Node.js resolves and loads each import, and
 * the later ones replay that. Packages are covered too, but Conclave and native addons are not.
 */
import {
  type LoadFnOutput,
  type LoadHookContext,
  type ResolveFnOutput,
  type ResolveHookContext,
  registerHooks,
} from 'node:module';
import { pathToFileURL } from 'node:url';
import { usage } from '../support/errors.js';
import { localPath, UserModule } from '../support/user-module.js';
import { isConclave } from './frames.js';
import { helpImportsOf, isJsonModule, isRequire, linkErrorOf } from './hooks.js';
import { loadModule } from './load.js';

/** This much address space is reserved. Only the recording's size is allocated. */
const RECORDING_BYTES_MAX = 256 * 2 ** 20;
const STAGES = { empty: 0, recording: 1, recorded: 2 };
const STAGE_BYTES = 4;
const TEXT_FORMAT = /^(module|commonjs|json|typescript)/;

/** All threads that get this object run the same code. */
export interface PinnedCode {
  /** One of `STAGES`. Its buffer grows, and the recording then follows as JSON. */
  readonly stage: Int32Array<SharedArrayBuffer>;
  /** The user's own files, including those that the module imports only later. */
  readonly paths: readonly string[];
}

interface Recording {
  readonly resolved: Record<string, ResolveFnOutput>;
  readonly loaded: Record<string, LoadFnOutput>;
}

export function newPinnedCode(paths: readonly string[]): PinnedCode {
  const memory = new SharedArrayBuffer(STAGE_BYTES, { maxByteLength: RECORDING_BYTES_MAX });
  return { stage: new Int32Array(memory, 0, 1), paths };
}

export function isRecorded({ stage }: PinnedCode): boolean {
  return Atomics.load(stage, 0) === STAGES.recorded;
}

/**
 * The files must not change until the first threads have all loaded them. If one of those threads
 * fails, the caller must end the others.
 */
export async function loadPinned(url: string, code: PinnedCode): Promise<UserModule> {
  const { stage } = code;
  // The hooks that are registered last run first, so those of this file see the others' results.
  if (!helpImportsOf([])) return loadModule(url);
  const found = Atomics.compareExchange(stage, 0, STAGES.empty, STAGES.recording);
  if (found === STAGES.recorded) {
    replay(stage.buffer);
    return UserModule.load(url);
  }
  const module = await (found === STAGES.empty ? record(url, code) : loadModule(url));
  // The first threads need the recording too, for the files that the module imports only later.
  await Atomics.waitAsync(stage, 0, STAGES.recording).value;
  replay(stage.buffer);
  return module;
}

async function record(url: string, { stage, paths }: PinnedCode): Promise<UserModule> {
  const { resolved, loaded }: Recording = { resolved: {}, loaded: {} };
  const hooks = registerHooks({
    resolve(specifier, context, next) {
      const result = next(specifier, context);
      if (isPinned(result.url)) resolved[resolveKey(specifier, context)] = result;
      return result;
    },
    load(file, context, next) {
      const result = next(file, context);
      const { format, source } = result;
      if (isPinned(file) && source != null && TEXT_FORMAT.test(format ?? 'commonjs')) {
        const text = typeof source === 'string' ? source : new TextDecoder().decode(source);
        loaded[loadKey(file, context)] = { format, source: text };
      }
      return result;
    },
  });
  const module = await loadModule(url);
  for (const path of paths) await linkErrorOf(pathToFileURL(path).href);
  hooks.deregister();
  const bytes = Buffer.from(JSON.stringify({ resolved, loaded }));
  if (STAGE_BYTES + bytes.length > RECORDING_BYTES_MAX) {
    throw usage('the module and its imports exceed 256 MiB; read large data from a file instead');
  }
  stage.buffer.grow(STAGE_BYTES + bytes.length);
  new Uint8Array(stage.buffer).set(bytes, STAGE_BYTES);
  Atomics.store(stage, 0, STAGES.recorded);
  Atomics.notify(stage, 0);
  return module;
}

function replay(memory: SharedArrayBuffer): void {
  const { resolved, loaded }: Recording = JSON.parse(Buffer.from(memory, STAGE_BYTES).toString());
  helpImportsOf(Object.values(resolved).map((it) => it.url));
  registerHooks({
    resolve(specifier, context, next) {
      const result = resolved[resolveKey(specifier, context)];
      return result ? { ...result, shortCircuit: true } : next(specifier, context);
    },
    load(file, context, next) {
      const result = loaded[loadKey(file, context)];
      return result ? { ...result, shortCircuit: true } : next(file, context);
    },
  });
}

function isPinned(url: string): boolean {
  const path = localPath(url);
  return path !== undefined && !isConclave(path);
}

function resolveKey(specifier: string, context: ResolveHookContext): string {
  return `${isRequire(context)} ${context.parentURL} ${specifier}`;
}

function loadKey(url: string, context: LoadHookContext): string {
  return `${isJsonModule(url, context)} ${url}`;
}
