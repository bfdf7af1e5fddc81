/**
 * A real Slurm on this machine: two nodes with two processors each. All that it has is in a folder
 * and belongs to whoever starts it; its daemons reach each other on the loopback interface.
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
/** Debian has its daemons there, which is not on everybody's path. */
const PATH = `${process.env['PATH']}:/usr/sbin`;
/** A variable that only marks the processes of a daemon. */
const DAEMON = 'SLURM_TEST_DAEMON';
/** After so long without a word a node is lost. */
const LOST_SECONDS = 5;

/** Why there can be no Slurm here; false when there can. */
export function lacksSlurm(): string | false {
  const isThere = (name: string) =>
    spawnSync('sh', ['-c', `command -v ${name}`], { env: { ...process.env, PATH } }).status === 0;
  if (PROGRAMS.every(isThere)) return false;
  return 'needs slurmctld, slurmd, slurm-client and munge (packages of Debian)';
}

export class Slurm {
  /** For the commands of Slurm, and of those who call them. */
  readonly env: NodeJS.ProcessEnv;
  readonly #folder: string;
  readonly #daemons = new Map<string, ChildProcess>();

  /** The folder must be there, short of name, and nobody else's to write to. */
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

  /** What a command of Slurm says. */
  ask(command: string, ...words: string[]): string {
    return execFileSync(command, words, { env: this.env, encoding: 'utf8' });
  }

  /** Ends all processes of a node at once, as a loss of power does: its daemon, steps and tasks. */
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

  /** Starts nodes, also after a kill; resolves once both are there for jobs. */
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

  async #until(what: string, isSo: () => boolean): Promise<void> {
    while (!isSo()) {
      const dead = [...this.#daemons].find(([, { exitCode }]) => exitCode !== null);
      if (dead !== undefined) throw new Error(`${dead[0]} has ended: ${this.#log()}`);
      await pause(50, what);
    }
  }

  #log(): string {
    const names = ['munge.log', 'ctld.log', 'n1.log', 'n2.log'].map((it) => join(this.#folder, it));
    return names
      .map((it) => (existsSync(it) ? readFileSync(it, 'utf8').slice(-2000) : ''))
      .join('');
  }

  /** The steps of a node, which inherit what its daemon has, and the tasks, which Slurm tells. */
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
    // It has ended already.
  }
}

/** Ports that were free a moment ago: Slurm takes none that it chooses itself. */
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
