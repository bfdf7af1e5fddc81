package raft

import "time"

type RequestVoteArgs struct {
	Term         int
	Candidate    int
	LastLogIndex int
	LastLogTerm  int
}

type RequestVoteReply struct {
	Term        int
	VoteGranted bool
}

func (rf *Raft) RequestVote(args *RequestVoteArgs, reply *RequestVoteReply) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	isCurrent := rf.observe(args.Term)
	lastTerm := rf.termAt(rf.lastIndex())
	isUpToDate := args.LastLogTerm > lastTerm ||
		args.LastLogTerm == lastTerm && args.LastLogIndex >= rf.lastIndex()
	if isCurrent && isUpToDate && (rf.votedFor == nobody || rf.votedFor == args.Candidate) {
		rf.votedFor, reply.VoteGranted = args.Candidate, true
		rf.persist()
		rf.resetTimer()
	}
	reply.Term = rf.term
}

func (rf *Raft) campaign() {
	rf.term, rf.votedFor, rf.role = rf.term+1, rf.me, candidate
	rf.persist()
	rf.resetTimer()
	args := RequestVoteArgs{rf.term, rf.me, rf.lastIndex(), rf.termAt(rf.lastIndex())}
	votes := 1
	requestVote := func(peer int) {
		var reply RequestVoteReply
		if !rf.peers[peer].Call("Raft.RequestVote", &args, &reply) {
			return
		}
		rf.mu.Lock()
		defer rf.mu.Unlock()
		rf.observe(reply.Term)
		isCurrent := rf.term == args.Term || mistake == "counts-old-votes"
		if isCurrent && rf.role == candidate && reply.VoteGranted {
			if votes++; votes > len(rf.peers)/2 {
				rf.becomeLeader()
			}
		}
	}
	for peer := range rf.peers {
		if peer != rf.me {
			go requestVote(peer)
		}
	}
	if mistake == "sends-under-lock" {
		time.Sleep(5 * time.Millisecond)
	}
}

func (rf *Raft) becomeLeader() {
	rf.role = leader
	rf.unanswered = make([]int, len(rf.peers))
	rf.nextIndex, rf.matchIndex = make([]int, len(rf.peers)), make([]int, len(rf.peers))
	for peer := range rf.peers {
		rf.nextIndex[peer] = rf.lastIndex() + 1
	}
	rf.haveAccident()
	rf.broadcast()
}
