package raft

import "time"

type AppendEntriesArgs struct {
	Term         int
	PrevLogIndex int
	PrevLogTerm  int
	Entries      []Entry
	LeaderCommit int
}

type InstallSnapshotArgs struct {
	Term      int
	LastIndex int
	LastTerm  int
	Data      []byte
}

// Reply answers both requests. NextIndex is the entry that the follower needs next.
type Reply struct {
	Term      int
	Success   bool
	NextIndex int
}

// follow returns false for a request of an older term.
func (rf *Raft) follow(term int, reply *Reply) bool {
	isCurrent := rf.observe(term)
	reply.Term = rf.term
	if isCurrent {
		rf.role = follower
		rf.resetTimer()
	}
	return isCurrent
}

func (rf *Raft) AppendEntries(args *AppendEntriesArgs, reply *Reply) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	if !rf.follow(args.Term, reply) {
		return
	}
	previous, last := args.PrevLogIndex, args.PrevLogIndex+len(args.Entries)
	if previous > rf.lastIndex() || previous >= rf.base && rf.termAt(previous) != args.PrevLogTerm {
		reply.NextIndex = rf.commitIndex + 1
		return
	}
	for at, entry := range args.Entries {
		index := previous + 1 + at
		isNew := index > rf.lastIndex() || index > rf.base && rf.termAt(index) != entry.Term
		if isNew || index > rf.base && mistake == "always-truncates" {
			rf.log = append(rf.log[:index-rf.base], args.Entries[at:]...)
			rf.persist()
			break
		}
	}
	reply.Success, reply.NextIndex = true, last+1
	if args.LeaderCommit < last {
		last = args.LeaderCommit
	}
	rf.commit(last)
}

// InstallSnapshot takes its arguments by value, which the course's network allows too.
func (rf *Raft) InstallSnapshot(args InstallSnapshotArgs, reply *Reply) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	if !rf.follow(args.Term, reply) {
		return
	}
	if args.LastIndex > rf.commitIndex {
		rf.compact(args.LastIndex, args.LastTerm, args.Data)
		rf.commit(args.LastIndex)
	}
	reply.Success, reply.NextIndex = true, args.LastIndex+1
}

func (rf *Raft) commit(index int) {
	if index > rf.commitIndex {
		rf.commitIndex = index
		rf.committed.Signal()
	}
}

func (rf *Raft) broadcast() {
	rf.deadline = time.Now().Add(heartbeat)
	for peer := range rf.peers {
		if peer != rf.me {
			rf.replicate(peer)
		}
	}
}

func (rf *Raft) replicate(peer int) {
	previous := rf.nextIndex[peer] - 1
	if previous < rf.base {
		args := InstallSnapshotArgs{rf.term, rf.base, rf.termAt(rf.base), rf.snapshot}
		go rf.send(peer, rf.term, "Raft.InstallSnapshot", args)
		return
	}
	entries := append([]Entry{}, rf.log[previous+1-rf.base:]...)
	// A follower that has not answered for a while is probably down, and gets only a heartbeat.
	if rf.unanswered[peer]++; rf.unanswered[peer] > unansweredMax {
		entries = nil
	}
	args := AppendEntriesArgs{rf.term, previous, rf.termAt(previous), entries, rf.commitIndex}
	go rf.send(peer, rf.term, "Raft.AppendEntries", &args)
}

func (rf *Raft) send(peer int, term int, method string, args interface{}) {
	var reply Reply
	if !rf.peers[peer].Call(method, args, &reply) {
		return
	}
	rf.mu.Lock()
	defer rf.mu.Unlock()
	if !rf.observe(reply.Term) || term != rf.term {
		return
	}
	wasSilent := rf.unanswered[peer] > unansweredMax
	rf.unanswered[peer] = 0
	// A late rejection may have moved nextIndex below the entries that are known to match.
	if reply.Success && reply.NextIndex > rf.nextIndex[peer] {
		rf.nextIndex[peer] = reply.NextIndex
	}
	if reply.Success && reply.NextIndex > rf.matchIndex[peer]+1 {
		rf.matchIndex[peer], rf.nextIndex[peer] = reply.NextIndex-1, reply.NextIndex
		rf.commitIfReplicated(reply.NextIndex - 1)
	} else if !reply.Success && reply.NextIndex < rf.nextIndex[peer] {
		rf.nextIndex[peer] = reply.NextIndex
		rf.replicate(peer)
	} else if wasSilent && rf.nextIndex[peer] <= rf.lastIndex() {
		rf.replicate(peer)
	}
}

func (rf *Raft) commitIfReplicated(index int) {
	replicas := 1
	for _, match := range rf.matchIndex {
		if match >= index {
			replicas++
		}
	}
	if index > rf.commitIndex && replicas > len(rf.peers)/2 &&
		(rf.termAt(index) == rf.term || mistake == "commits-old-terms") {
		rf.commit(index)
		rf.announce()
	}
}
