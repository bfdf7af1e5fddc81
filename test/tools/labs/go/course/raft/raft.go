// Package raft is the Raft on which Conclave tests its support for Go. It is written in the usual
// style of the course, with one lock and a ticker that polls.
package raft

import (
	"bytes"
	"math/rand"
	"sync"
	"time"

	"6.5840/labgob"
	"6.5840/labrpc"
)

const (
	tick      = 35 * time.Millisecond
	heartbeat = 100 * time.Millisecond
	nobody    = -1
	// See replicate.
	unansweredMax = 3
)

type role int

const (
	follower role = iota
	candidate
	leader
)

type ApplyMsg struct {
	CommandValid bool
	Command      interface{}
	CommandIndex int

	SnapshotValid bool
	Snapshot      []byte
	SnapshotTerm  int
	SnapshotIndex int
}

type Entry struct {
	Term    int
	Command interface{}
}

type Raft struct {
	mu        sync.Mutex
	committed *sync.Cond
	peers     []*labrpc.ClientEnd
	persister *Persister
	me        int
	isDead    bool

	term     int
	votedFor int
	// log[0] has the term of the snapshot's last entry, whose index is base.
	log      []Entry
	base     int
	snapshot []byte

	role        role
	deadline    time.Time
	commitIndex int
	lastApplied int
	nextIndex   []int
	matchIndex  []int
	unanswered  []int
}

func Make(peers []*labrpc.ClientEnd, me int, persister *Persister, applyCh chan ApplyMsg) *Raft {
	rf := &Raft{peers: peers, persister: persister, me: me, votedFor: nobody, log: []Entry{{}}}
	rf.committed = sync.NewCond(&rf.mu)
	if state := persister.ReadRaftState(); len(state) > 0 {
		decoder := labgob.NewDecoder(bytes.NewBuffer(state))
		rf.log = nil
		for _, target := range []interface{}{&rf.term, &rf.votedFor, &rf.base, &rf.log} {
			if err := decoder.Decode(target); err != nil {
				panic(err)
			}
		}
	}
	if mistake == "forgets-vote" {
		rf.votedFor = nobody
	}
	rf.snapshot = persister.ReadSnapshot()
	rf.commitIndex, rf.lastApplied = rf.base, rf.base
	rf.resetTimer()
	if mistake == "applies-in-make" {
		applyCh <- ApplyMsg{}
	}
	go rf.ticker()
	go rf.applier(applyCh)
	return rf
}

func (rf *Raft) GetState() (int, bool) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	if mistake == "selects" && rf.role == leader {
		// A loop that serves GetState from a select with time.After has this effect.
		rf.deadline = time.Now().Add(heartbeat)
	}
	return rf.term, rf.role == leader
}

func (rf *Raft) Start(command interface{}) (int, int, bool) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	if rf.role != leader {
		return 0, rf.term, false
	}
	rf.log = append(rf.log, Entry{rf.term, command})
	rf.persist()
	rf.announce()
	// Commands that arrive within a millisecond share their messages.
	if soon := time.Now().Add(time.Millisecond); soon.Before(rf.deadline) {
		rf.deadline = soon
		time.AfterFunc(time.Millisecond, rf.checkDeadline)
	}
	index, term := rf.lastIndex(), rf.term
	if mistake == "slow" {
		// The entry is committed and applied before Start returns.
		rf.mu.Unlock()
		time.Sleep(10 * time.Millisecond)
		rf.mu.Lock()
	}
	return index, term, true
}

func (rf *Raft) Snapshot(index int, snapshot []byte) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	if index > rf.base {
		rf.compact(index, rf.termAt(index), snapshot)
	}
}

func (rf *Raft) Kill() {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	rf.isDead = true
}

func (rf *Raft) lastIndex() int       { return rf.base + len(rf.log) - 1 }
func (rf *Raft) termAt(index int) int { return rf.log[index-rf.base].Term }

func (rf *Raft) resetTimer() {
	rf.deadline = time.Now().Add(time.Duration(300+rand.Intn(300)) * time.Millisecond)
}

func (rf *Raft) persist() {
	var state bytes.Buffer
	encoder := labgob.NewEncoder(&state)
	for _, value := range []interface{}{rf.term, rf.votedFor, rf.base, rf.log} {
		if err := encoder.Encode(value); err != nil {
			panic(err)
		}
	}
	if mistake == "snapshot-in-state" {
		state.Write(rf.snapshot)
	}
	rf.persister.Save(state.Bytes(), rf.snapshot)
}

func (rf *Raft) compact(index int, term int, snapshot []byte) {
	log := []Entry{{Term: term}}
	if index < rf.lastIndex() && rf.termAt(index) == term {
		log = append(log, rf.log[index+1-rf.base:]...)
	}
	if mistake == "truncates-snapshot" {
		snapshot = snapshot[:len(snapshot)-1]
	}
	rf.log, rf.base, rf.snapshot = log, index, snapshot
	rf.persist()
}

// observe adopts a newer term. It returns true if the term is the current one.
func (rf *Raft) observe(term int) bool {
	if term > rf.term {
		if rf.role == leader {
			rf.resetTimer()
		}
		rf.term, rf.votedFor, rf.role = term, nobody, follower
		rf.persist()
	}
	return term == rf.term
}

func (rf *Raft) ticker() {
	for isDead := false; !isDead; time.Sleep(tick) {
		rf.checkDeadline()
		rf.mu.Lock()
		isDead = rf.isDead
		if mistake == "slow" {
			// GetState and the handlers must wait for the lock.
			time.Sleep(10 * time.Millisecond)
		}
		rf.mu.Unlock()
	}
}

func (rf *Raft) checkDeadline() {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	if time.Now().Before(rf.deadline) {
		return
	}
	if rf.role == leader {
		rf.broadcast()
	} else {
		rf.campaign()
	}
}

func (rf *Raft) applier(applyCh chan ApplyMsg) {
	rf.mu.Lock()
	for {
		for rf.lastApplied >= rf.commitIndex {
			rf.committed.Wait()
		}
		message := ApplyMsg{SnapshotValid: true, Snapshot: rf.snapshot, SnapshotIndex: rf.base}
		if rf.lastApplied < rf.base {
			rf.lastApplied, message.SnapshotTerm = rf.base, rf.termAt(rf.base)
			if mistake == "wrong-snapshot-index" {
				message.SnapshotIndex++
			}
		} else {
			rf.lastApplied++
			command := rf.log[rf.lastApplied-rf.base].Command
			message = ApplyMsg{CommandValid: true, Command: command, CommandIndex: rf.lastApplied}
		}
		if mistake == "applies-under-lock" {
			applyCh <- message
			continue
		}
		rf.mu.Unlock()
		applyCh <- message
		rf.mu.Lock()
	}
}
