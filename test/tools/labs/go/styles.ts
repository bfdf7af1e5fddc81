/** The test Raft, rewritten in other styles of concurrency. All of them are correct. */
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Edit } from '../own/mistakes.js';
import { edited } from '../own/rafts.js';
import { courseOf, edit } from './course.js';

const REPLICATOR = `
func (rf *Raft) replicator(peer int) {
	for served := 0; ; {
		rf.mu.Lock()
		for served == rf.broadcasts || rf.role != leader {
			rf.due.Wait()
		}
		served = rf.broadcasts
		rf.replicate(peer)
		rf.mu.Unlock()
	}
}
`;

const LOOP = `
var jobs = make(chan func())

func inLoop(job func()) {
	done := make(chan bool)
	jobs <- func() { job(); close(done) }
	<-done
}

func (rf *Raft) loop(applyCh chan ApplyMsg) {
	for ticks := time.Tick(tick); ; {
		out, next := applyCh, rf.base
		message := ApplyMsg{SnapshotValid: true, Snapshot: rf.snapshot, SnapshotIndex: next}
		if rf.lastApplied >= rf.commitIndex {
			out = nil
		} else if rf.lastApplied >= rf.base {
			next = rf.lastApplied + 1
			command := rf.log[next-rf.base].Command
			message = ApplyMsg{CommandValid: true, Command: command, CommandIndex: next}
		}
		select {
		case job := <-jobs:
			job()
		case <-ticks:
			go rf.checkDeadline()
		case out <- message:
			rf.lastApplied = next
		}
	}
}
`;

const ATOMICS = `
var spinLock, sharedTerm, sharedRole int32

func (rf *Raft) publish() {
	atomic.StoreInt32(&sharedTerm, int32(rf.term))
	atomic.StoreInt32(&sharedRole, int32(rf.role))
}

func passSpinLock() {
	for !atomic.CompareAndSwapInt32(&spinLock, 0, 1) {
	}
	atomic.StoreInt32(&spinLock, 0)
}

func (rf *Raft) GetState() (int, bool) {
	return int(atomic.LoadInt32(&sharedTerm)), role(atomic.LoadInt32(&sharedRole)) == leader
}
`;

/** Matches the rest of a function from its `Lock` on. */
const CRITICAL_SECTION = /^(\t*)\trf\.mu\.Lock\(\)\n\t+defer rf\.mu\.Unlock\(\)\n(.*?)^\1\}/gms;

function rewrite(file: string, ...edits: readonly Edit[]): void {
  writeFileSync(file, edited(readFileSync(file, 'utf8'), edits));
}

const REWRITES = {
  'locks and polling': (folder: string) => {
    const poll = 'rf.mu.Unlock()\ntime.Sleep(tick)\nrf.mu.Lock()';
    rewrite(join(folder, 'raft.go'), ['rf.committed.Wait()', poll]);
  },
  'sync.Cond': (folder: string) => {
    const start = 'for peer := range peers { if peer != me { go rf.replicator(peer) } }';
    rewrite(
      join(folder, 'raft.go'),
      ['committed *sync.Cond', 'committed, due *sync.Cond\nbroadcasts int'],
      ['go rf.ticker()', `rf.due = sync.NewCond(&rf.mu)\n${start}\n$&`],
    );
    const replication = join(folder, 'replication.go');
    rewrite(replication, ['rf.replicate(peer)', 'rf.broadcasts++\nrf.due.Broadcast()']);
    appendFileSync(replication, REPLICATOR);
  },
  'one loop over channels': (folder: string) => {
    const raft = join(folder, 'raft.go');
    rewrite(
      raft,
      ['go rf.ticker()\n\tgo rf.applier(', 'go rf.loop('],
      ['(int, bool)', '(term int, isLeader bool)'],
      ['return rf.term, rf.role', 'term, isLeader = rf.term, rf.role'],
      ['(int, int, bool)', '(index int, term int, isLeader bool)'],
      ['return 0, rf.term, false', 'return'],
      ['index, term :=', 'index, term ='],
      ['return index, term, true', 'isLeader = true'],
    );
    for (const name of ['raft.go', 'election.go', 'replication.go'])
      edit(join(folder, name), [CRITICAL_SECTION, 'inLoop(func() {\n$2})\nreturn\n}']);
    appendFileSync(raft, LOOP);
  },
  'atomics and a spin lock': (folder: string) => {
    const raft = join(folder, 'raft.go');
    rewrite(
      raft,
      ['"sync"', '$&\n"sync/atomic"'],
      ['GetState()', 'lockedState()'],
      ['go rf.ticker()', 'rf.publish()\n$&'],
    );
    rewrite(join(folder, 'replication.go'), ['var reply Reply', 'passSpinLock()\n$&']);
    for (const name of ['raft.go', 'election.go', 'replication.go'])
      edit(join(folder, name), ['defer rf.mu.Unlock()', '$&\ndefer rf.publish()']);
    appendFileSync(raft, ATOMICS);
  },
};

export const STYLES = Object.keys(REWRITES) as (keyof typeof REWRITES)[];

/** Writes the course into `root`, and returns the folder of its Raft. */
export function courseInStyle(style: keyof typeof REWRITES, root: string): string {
  const folder = courseOf(2024, root);
  REWRITES[style](folder);
  return folder;
}
