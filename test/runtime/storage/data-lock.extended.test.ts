import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { t as file, type Test, test } from 'tap';
import { DataDirectory } from '../../../src/runtime/storage/directory/data-directory.js';

file.setTimeout(120_000);

const HOLDER = fileURLToPath(new URL('../../fixtures/directory-holder.js', import.meta.url));
const OWN = ['actors', 'conclave-data.json'];

/** A process that is up, and opens the directory when it is asked to. */
interface Opener {
  readonly child: ChildProcess;
  /** `held`, or why not. */
  open(): Promise<string>;
}

async function opener(t: Test, command: readonly string[]): Promise<Opener> {
  const [program = '', ...args] = command;
  const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] });
  t.teardown(() => child.kill('SIGKILL'));
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  await lines.next();
  return {
    child,
    open: async () => {
      child.stdin.write('open\n');
      return String((await lines.next()).value);
    },
  };
}

async function killed({ child }: Opener): Promise<void> {
  const gone = once(child, 'exit');
  child.kill('SIGKILL');
  await gone;
}

async function assertFree(t: Test, directory: string, what: string): Promise<void> {
  (await DataDirectory.open(directory)).close();
  t.same(readdirSync(directory).sort(), OWN, what);
}

test('data lock: a killed process loses it at once, a stopped one keeps it', async (t) => {
  const directory = t.testdir();
  const holder = await opener(t, [process.execPath, HOLDER, directory]);
  t.equal(await holder.open(), 'held');
  const locked = new RegExp(`in use by process ${holder.child.pid}`);
  await t.rejects(DataDirectory.open(directory), { code: 'DATA_LOCKED', message: locked });
  holder.child.kill('SIGSTOP');
  await t.rejects(DataDirectory.open(directory), { code: 'DATA_LOCKED', message: locked });
  // A process that arrives while the holder is dying waits until it has exited.
  const ended = killed(holder);
  await assertFree(t, directory, 'also for a process that arrives while the holder is dying');
  await ended;
});

test('data lock: a long path gets a socket even without /proc, as on macOS', async (t) => {
  const folder = t.testdir({
    'mac.cjs': "Object.defineProperty(process, 'platform', { value: 'darwin' });",
  });
  const directory = join(folder, 'x'.repeat(120));
  const command = [process.execPath, '--require', join(folder, 'mac.cjs'), HOLDER, directory];
  const [first, second] = [await opener(t, command), await opener(t, command)];
  t.equal(await first.open(), 'held');
  t.equal(readdirSync(directory).filter((name) => name.endsWith('.sock')).length, 1);
  t.match(await second.open(), `in use by process ${first.child.pid};`);
  await killed(first);
  t.equal(await (await opener(t, command)).open(), 'held');
});

const noNamespace =
  spawnSync('unshare', ['--pid', '--fork', '--mount-proc', 'true']).status === 0
    ? false
    : 'needs Linux, unshare (package util-linux) and the right to make a process namespace';

test('data lock: only one of two containers that share a directory gets it', {
  skip: noNamespace,
}, async (t) => {
  const directory = t.testdir();
  const container = ['unshare', '--pid', '--fork', '--kill-child', '--mount-proc'];
  const command = [...container, process.execPath, HOLDER, directory];
  const [first, second] = [await opener(t, command), await opener(t, command)];
  t.equal(await first.open(), 'held');
  t.match(await second.open(), /in use by process 1/);
  await t.rejects(DataDirectory.open(directory), { code: 'DATA_LOCKED' }, 'nor one outside');
  await killed(first);
  await assertFree(t, directory, 'it goes with its container');
});

test('data lock: only one of many concurrent processes takes over a stale lock', async (t) => {
  const directory = t.testdir();
  const dead = await opener(t, [process.execPath, HOLDER, directory]);
  t.equal(await dead.open(), 'held');
  await killed(dead);
  const command = [process.execPath, HOLDER, directory];
  const openers = await Promise.all(Array.from({ length: 4 }, () => opener(t, command)));
  const outcomes = await Promise.all(openers.map((it) => it.open()));
  t.equal(outcomes.filter((it) => it === 'held').length, 1, outcomes.join('\n'));
});

test('data lock: a process of the first release holds it against this release until it is killed', async (t) => {
  const directory = join(t.testdir(), 'data');
  const data = await DataDirectory.open(directory);
  data.actorDirectory('a');
  data.close();
  const old = await opener(t, [process.execPath, HOLDER, directory, 'old']);
  t.equal(await old.open(), 'held');
  const message = new RegExp(`in use by process ${old.child.pid}; stop it`);
  await t.rejects(DataDirectory.open(directory), { code: 'DATA_LOCKED', message });
  const copy = join(directory, '..', 'copy');
  cpSync(directory, copy, { recursive: true });
  await assertFree(t, copy, 'its lock says nothing about a copy');
  await killed(old);
  await assertFree(t, directory, 'and nothing when it is dead');
});

test("data lock: a copy of a running process's directory can be opened", async (t) => {
  const directory = join(t.testdir(), 'data');
  const data = await DataDirectory.open(directory);
  t.teardown(() => data.close());
  const copies = [
    ['cp', '-a', directory],
    ['cp', '-r', directory],
    ['sh', '-c', 'mkdir "$1" && tar -C "$0" -cf - . | tar -C "$1" -xf -', directory],
  ];
  for (const [index, [program = '', ...words]] of copies.entries()) {
    const copy = join(directory, '..', `copy-${index}`);
    execFileSync(program, [...words, copy], { stdio: 'ignore' });
    await assertFree(t, copy, program);
  }
});

/** The main thread exits, so the process looks like a zombie while another thread still runs. */
const ZOMBIE = `
import ctypes, json, os, socket, sys, threading
pid = os.getpid()
os.chdir(sys.argv[1])
if sys.argv[2] == 'socket':
    server = socket.socket(socket.AF_UNIX)
    server.bind('lock-%d-00.sock' % pid)
    server.listen()
else:
    start = open('/proc/self/stat').read().rsplit(')', 1)[1].split()[19]
    boot = open('/proc/sys/kernel/random/boot_id').read().strip()
    with open('lock-%d-00' % pid, 'w') as lock:
        json.dump({'pid': pid, 'startTime': start, 'bootId': boot}, lock)
def work():
    while open('/proc/%d/stat' % pid).read().rsplit(')', 1)[1].split()[0] != 'Z': pass
    print('zombie', flush=True)
    sys.stdin.read()
    os._exit(0)
threading.Thread(target=work).start()
ctypes.CDLL(None).pthread_exit(None)
`;

test('data lock: a process keeps it after its main thread exits, while other threads run', {
  skip: spawnSync('python3', ['--version']).status !== 0 && 'needs python3, of the package python3',
}, async (t) => {
  for (const kind of ['file', 'socket']) {
    const directory = t.testdir();
    mkdirSync(directory, { recursive: true });
    (await DataDirectory.open(directory)).close();
    const zombie = await opener(t, ['python3', '-c', ZOMBIE, directory, kind]);
    await t.rejects(DataDirectory.open(directory), { code: 'DATA_LOCKED' }, kind);
    await killed(zombie);
    await assertFree(t, directory, `${kind}: until all have ended`);
  }
});

/** The owner exits, but its parent does not reap it, as in a container without an init process. */
const UNREAPED = `
import os, subprocess, sys
owner = subprocess.Popen([sys.executable, '-c'] + sys.argv[1:],
    stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
assert os.waitid(os.P_PID, owner.pid, os.WEXITED | os.WNOWAIT).si_status == 0
print('unreaped', flush=True)
sys.stdin.read()
`;

test('data lock: a process that has exited releases it before it is reaped', {
  skip: spawnSync('python3', ['--version']).status !== 0 && 'needs python3, of the package python3',
}, async (t) => {
  for (const kind of ['file', 'socket']) {
    const directory = t.testdir();
    mkdirSync(directory, { recursive: true });
    (await DataDirectory.open(directory)).close();
    await opener(t, ['python3', '-c', UNREAPED, ZOMBIE, directory, kind]);
    await assertFree(t, directory, kind);
  }
});
