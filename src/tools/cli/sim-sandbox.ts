/**
 * Keeps a user's steps from reaching the outside world on a thread of `conclave sim`. A search
 * repeats a step thousands of times, and each would send its mail. This guards against mistakes,
 * and is no security boundary. The rule follows a step's promises and timers, too.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import childProcess from 'node:child_process';
import dgram from 'node:dgram';
import fs from 'node:fs';
import http2 from 'node:http2';
import { syncBuiltinESMExports } from 'node:module';
import net from 'node:net';
import threads from 'node:worker_threads';
import { usage } from '../../runtime/support/errors.js';
import { setSandbox, type UserStep } from '../sim/user-steps.js';
import { forbidDatabaseChanges } from './sim-sandbox-sqlite.js';

/** Each also has a `Sync` variant, and most have one in `fs.promises`. */
const FILE_CHANGES = [
  ...['appendFile', 'writeFile', 'copyFile', 'cp', 'rename', 'truncate', 'ftruncate', 'unlink'],
  ...['mkdir', 'mkdtemp', 'rm', 'rmdir', 'link', 'symlink', 'chmod', 'chown', 'utimes'],
];
const WRITE_FLAGS = fs.constants.O_WRONLY | fs.constants.O_RDWR | fs.constants.O_CREAT;
const PRINTING: unknown[] = [1, 2, '/dev/stdout', '/dev/stderr'];
/** XState gives an inline action the name of its property. */
const UNNAMED = ['(anonymous)', 'actions', 'entry', 'exit'];

type Test = (args: unknown[], self?: unknown) => boolean;
type Forbid = (owner: object, names: string[], deed: string, applies?: Test) => void;

/** `onAttempt` gets each refusal, because the user's code may catch the error. */
export function installSandbox(onAttempt: (error: Error) => void): void {
  const steps = new AsyncLocalStorage<UserStep | undefined>();
  setSandbox((step, work) => steps.run(step, work));
  const isInStep = (): boolean => steps.getStore() !== undefined;
  const refuse = (deed: string): never => {
    const error = refusalOf(steps.getStore() as UserStep, deed);
    onAttempt(error);
    throw error;
  };
  const forbid: Forbid = (owner, names, deed, applies = () => true) => {
    for (const name of names) {
      const original: unknown = Reflect.get(owner, name);
      if (typeof original !== 'function') continue;
      const check = (args: unknown[], self?: unknown): void => {
        if (isInStep() && applies(args, self)) refuse(deed);
      };
      const traps: ProxyHandler<typeof original> = {
        apply: (target, self, args) => {
          check(args, self);
          return Reflect.apply(target, self, args);
        },
        construct: (target, args, subclass) => {
          check(args);
          return Reflect.construct(target, args, subclass);
        },
      };
      Reflect.set(owner, name, new Proxy(original, traps));
    }
  };
  forbidConnections(forbid);
  forbidFileChanges(forbid);
  forbidDatabaseChanges({ isInStep, refuse });
  const starts = ['spawn', 'exec', 'execFile'].flatMap(withSync);
  forbid(childProcess, [...starts, 'fork'], 'starts a process');
  forbid(threads, ['Worker'], 'starts a thread');
  syncBuiltinESMExports();
}

function forbidConnections(forbid: Forbid): void {
  forbid(globalThis, ['fetch'], 'opens a connection');
  forbid(net.Socket.prototype, ['connect'], 'opens a connection');
  forbid(net.Server.prototype, ['listen'], 'listens for connections');
  const isConnection: Test = (_, self) => self !== process.stdout && self !== process.stderr;
  forbid(net.Socket.prototype, ['write', 'end'], 'writes to a connection', isConnection);
  forbid(dgram.Socket.prototype, ['bind', 'send'], 'uses a UDP socket');
  // A session writes to its socket natively, and Node.js does not export the class of a session.
  const { connect } = http2;
  http2.connect = (...args: unknown[]) => {
    const session = Reflect.apply(connect, http2, args);
    forbid(session, ['request'], 'writes to a connection');
    return session;
  };
}

function forbidFileChanges(forbid: Forbid): void {
  const isFile: Test = ([target]) => !PRINTING.includes(target);
  const isForWriting: Test = ([, flags]) => {
    if (typeof flags === 'number') return (flags & WRITE_FLAGS) !== 0;
    return typeof flags === 'string' && /[wa+]/.test(flags);
  };
  for (const owner of [fs, fs.promises]) {
    forbid(owner, [...FILE_CHANGES, 'write', 'writev'].flatMap(withSync), 'changes a file', isFile);
    forbid(owner, withSync('open'), 'changes a file', isForWriting);
  }
  forbid(fs, ['createWriteStream'], 'changes a file');
  forbid(fs.WriteStream.prototype, ['write', 'end'], 'changes a file', (_, stream) => {
    const { fd, path } = Object(stream);
    return isFile([path ?? fd]);
  });
  // A module may open a file while it loads, and Node.js does not export the class of the handle.
  const { open } = fs.promises;
  fs.promises.open = async (...args) => {
    const handle = await open(...args);
    forbid(handle, ['write', 'writev', 'writeFile', 'appendFile', 'truncate'], 'changes a file');
    return handle;
  };
}

function withSync(name: string): string[] {
  return [name, `${name}Sync`];
}

function refusalOf({ what, action }: UserStep, deed: string): Error {
  const stub = (name: string): string => `stubs: { '${name}': () => {} }`;
  let remedy = 'move that out of the step';
  if (action !== undefined) {
    remedy = UNNAMED.includes(action)
      ? `give the action a name in setup({ actions }), and add ${stub('NAME')}`
      : `replace the action with ${stub(action)}`;
  }
  return usage(`${what} ${deed}, and a simulation does no real I/O; ${remedy}`);
}
