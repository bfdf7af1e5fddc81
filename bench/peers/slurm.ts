/**
 * Runs a real Slurm cluster on this machine, with two nodes of two CPUs each. All its files are in
 * one folder, it runs as the current user, and its daemons communicate over loopback.
 */
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { hostname, userInfo } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';

const PROGRAMS = ['slurmctld', 'slurmd', 'sbatch', 'munged'];
/** Debian installs the daemons in /usr/sbin, which is not on every user's PATH. */
const PATH = `${process.env['PATH']}:/usr/sbin`;
/** An environment variable that marks a daemon's processes, so that they can be found. */
const DAEMON = 'SLURM_TEST_DAEMON';
/** Slurm considers a node down after this long without a response. */
const LOST_SECONDS = 5;

/** Returns the reason why Slurm cannot run here, or false if it can. */
export function lacksSlurm(): string | false {
  const isThere = (name: string) =>
    spawnSync('sh', ['-c', `command -v ${name}`], { env: { ...process.env, PATH } }).status === 0;
  if (PROGRAMS.every(isThere)) return false;
  return 'needs the Debian packages slurmctld, slurmd, slurm-client and munge';
}

export class Slurm {
  /** The environment for Slurm commands and for programs that call them. */
  readonly env: NodeJS.ProcessEnv;
  readonly #folder: string;
  readonly #daemons = new Map<string, ChildProcess>();

  /** The folder must exist, have a short path, and be writable only by the current user. */
  static async start(folder: string): Promise<Slurm> {
    const slurm = new Slurm(folder);
    try {
      await slurm.#start();
      return slurm;
    } catch (error) {
      await slurm.stop();
      throw error;
    }
  }

  private constructor(folder: string) {
    this.#folder = folder;
    this.env = { ...process.env, PATH, SLURM_CONF: join(folder, 'slurm.conf') };
  }

  /** Runs a Slurm command and returns its output. */
  ask(command: string, ...words: string[]): string {
    return execFileSync(command, words, { env: this.env, encoding: 'utf8' });
  }

  /** Kills a node's daemon, steps and tasks at once, like a power failure. */
  killNode(name: string): void {
    const daemon = this.#daemons.get(name);
    const all = [daemon?.pid ?? 0, ...this.#tasksOf(name)];
    for (const pid of all) signal(pid, 'SIGKILL');
  }

  async stop(): Promise<void> {
    for (const name of ['n1', 'n2']) this.killNode(name);
    const daemons = [...this.#daemons.values()].reverse();
    for (const daemon of daemons) {
      if (daemon.exitCode !== null || daemon.signalCode !== null) continue;
      const exited = once(daemon, 'exit');
      daemon.kill('SIGKILL');
      await exited;
    }
  }

  async #start(): Promise<void> {
    const at = (name: string) => join(this.#folder, name);
    for (const name of ['state', 'spool-n1', 'spool-n2']) mkdirSync(at(name));
    writeFileSync(at('munge.key'), randomBytes(1024), { mode: 0o600 });
    const munge = ['key-file=munge.key', 'socket=munge.socket', 'pid-file=munge.pid'];
    const files = [...munge, 'log-file=munge.log', 'seed-file=munge.seed'].map((option) => {
      const [name, file = ''] = option.split('=');
      return `--${name}=${at(file)}`;
    });
    this.#spawn('munged', ['--foreground', '--force', '--num-threads=1', ...files]);
    await this.#until('munged', () => existsSync(at('munge.socket')));
    writeFileSync(at('slurm.conf'), configuration(this.#folder, await freePorts(3)));
    this.#spawn('slurmctld', ['-D']);
    await this.startNodes('n1', 'n2');
  }

  /** Starts or restarts nodes. Resolves when both nodes can accept jobs. */
  async startNodes(...nodes: readonly string[]): Promise<void> {
    for (const node of nodes) this.#spawn('slurmd', ['-D', '-N', node], node);
    const words = ['-h', '-N', '-t', 'idle,mixed,allocated', '-o', '%N'];
    await this.#until('both nodes', () => {
      const { stdout } = spawnSync('sinfo', words, { env: this.env, encoding: 'utf8' });
      return stdout.trim().split('\n').length === 2;
    });
  }

  #spawn(program: string, words: readonly string[], name = program): void {
    const env = { ...this.env, [DAEMON]: name };
    const daemon = spawn(program, words, { env, stdio: 'ignore' });
    daemon.on('error', () => {});
    this.#daemons.set(name, daemon);
  }

  async #until(what: string, condition: () => boolean): Promise<void> {
    while (!condition()) {
      const dead = [...this.#daemons].find(([, { exitCode }]) => exitCode !== null);
      if (dead !== undefined) throw new Error(`${dead[0]} exited: ${this.#log()}`);
      await pause(50, what);
    }
  }

  #log(): string {
    const names = ['munge.log', 'ctld.log', 'n1.log', 'n2.log'].map((it) => join(this.#folder, it));
    return names
      .map((it) => (existsSync(it) ? readFileSync(it, 'utf8').slice(-2000) : ''))
      .join('');
  }

  /**
   * Finds a node's processes. Job steps are recognized by the `DAEMON` variable that they inherit,
   * and tasks by the node name that Slurm puts in their environment.
   */
  #tasksOf(name: string): number[] {
    const marks = [`SLURMD_NODENAME=${name}\0`, `${DAEMON}=${name}\0`];
    return readdirSync('/proc')
      .filter((entry) => /^\d+$/.test(entry) && Number(entry) !== process.pid)
      .filter((pid) => {
        const known = textOf(`/proc/${pid}/environ`);
        const isOurs = known.includes(`SLURM_CONF=${this.env['SLURM_CONF']}\0`);
        return isOurs && marks.some((mark) => known.includes(mark));
      })
      .map(Number);
  }
}

function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

function signal(pid: number, name: NodeJS.Signals): void {
  try {
    if (pid > 0) process.kill(pid, name);
  } catch {
    // The process has already exited.
  }
}

/** Returns ports that were free a moment ago. Slurm cannot choose free ports itself. */
async function freePorts(count: number): Promise<readonly number[]> {
  const servers: Server[] = [];
  for (let i = 0; i < count; i++) {
    const server = createServer().listen(0, '127.0.0.1');
    await once(server, 'listening');
    servers.push(server);
  }
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  for (const server of servers) server.close();
  return ports;
}

function configuration(folder: string, [controller, first, second]: readonly number[]): string {
  const host = hostname().split('.')[0];
  const user = userInfo().username;
  const node = `NodeHostname=${host} NodeAddr=127.0.0.1 CPUs=2 RealMemory=4096 State=UNKNOWN`;
  return `ClusterName=test
SlurmctldHost=${host}(127.0.0.1)
SlurmctldPort=${controller}
SlurmUser=${user}
SlurmdUser=${user}
AuthType=auth/munge
AuthInfo=socket=${folder}/munge.socket,cred_expire=5
CredType=cred/munge
MailProg=/bin/true
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
SchedulerType=sched/builtin
SchedulerParameters=sched_interval=1
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
StateSaveLocation=${folder}/state
SlurmdSpoolDir=${folder}/spool-%n
SlurmctldPidFile=${folder}/ctld.pid
SlurmdPidFile=${folder}/%n.pid
SlurmctldLogFile=${folder}/ctld.log
SlurmdLogFile=${folder}/%n.log
SlurmdTimeout=${LOST_SECONDS}
ReturnToService=2
MpiDefault=none
JobAcctGatherType=jobacct_gather/none
AccountingStorageType=accounting_storage/none
NodeName=n1 Port=${first} ${node}
NodeName=n2 Port=${second} ${node}
PartitionName=main Nodes=ALL Default=YES MaxTime=INFINITE State=UP
`;
}
