// This program is one server of lab 3: the user's Raft, and the service that reads its applyCh.
// Until 2024, the build points the imports of raftapi and tester1 at the user's own package.
package main

import (
	"bytes"
	"encoding/gob"
	"fmt"
	"reflect"
	"syscall/js"

	"course/conclave"
	"course/labrpc"
	raft "course/raft"
	raftapi "course/raftapi"
	tester "course/tester1"
)

// The size of a random int in the course's snapshot.
const commandBytes = 17

type snapshotter interface {
	Snapshot(index int, snapshot []byte)
}

type conditionalInstaller interface {
	CondInstallSnapshot(term int, index int, snapshot []byte) bool
}

var (
	// These are set when Make has returned. A solution may give the command a type of its own.
	rf     interface{ GetState() (int, bool) }
	start  func(command interface{}) (int, int, bool)
	isMade = make(chan struct{})
	// The simulator lets the service call Snapshot, so that the call is a step of its own.
	maySnapshot = make(chan struct{})
)

func main() {
	conclave.Handle("getState", func(values []js.Value) {
		<-isMade
		term, isLeader := rf.GetState()
		conclave.Emit("state", values[0], term, isLeader)
	})
	conclave.Handle("start", func(values []js.Value) {
		<-isMade
		for at, command := range values[1:] {
			index, term, isLeader := start(commandFrom(command))
			conclave.Emit("started", values[0].Int()+at, term, isLeader, index)
		}
	})
	conclave.Handle("snapshot", func([]js.Value) { maySnapshot <- struct{}{} })
	conclave.AllowPauses()
	conclave.Ready()

	applyCh := make(chan raftapi.ApplyMsg)
	go runService(applyCh)
	conclave.SeedRandom()
	made := raft.Make(labrpc.Ends(), conclave.Setting("me").Int(), tester.ConclaveDisk(), applyCh)
	rf = made
	start = func(command interface{}) (int, int, bool) { return made.Start(command) }
	// The course's servers share math/rand, so a constant seed in Make does not make them equal.
	conclave.SeedRandom()
	labrpc.Serve(rf)
	close(isMade)
	select {}
}

func runService(applyCh chan raftapi.ApplyMsg) {
	if !conclave.Setting("readsDuringMake").Bool() {
		<-isMade
	}
	snapshotEvery := conclave.Setting("snapshotEvery").Int()
	lastApplied := 0
	for {
		conclave.Pause("before reading applyCh in the service", 0)
		message, isOpen := <-applyCh
		if !isOpen {
			return
		}
		// The ApplyMsg of 2020 has no fields for snapshots.
		fields := reflect.ValueOf(message)
		if snapshotEvery > 0 && fields.FieldByName("SnapshotValid").Bool() {
			if index, ok := install(fields); ok {
				lastApplied = index
			}
		} else if message.CommandValid {
			index := message.CommandIndex
			conclave.Emit("apply", index, commandTo(message.Command))
			if index <= lastApplied {
				continue
			}
			lastApplied = index
			if snapshotEvery > 0 && (index+1)%snapshotEvery == 0 {
				takeSnapshot(index)
			}
		}
	}
}

// install returns false if the Raft refuses the snapshot that it has sent to the service.
func install(message reflect.Value) (int, bool) {
	index := int(message.FieldByName("SnapshotIndex").Int())
	snapshot := message.FieldByName("Snapshot").Bytes()
	if conclave.Setting("asksBeforeInstall").Bool() {
		<-isMade
		conclave.Pause("before CondInstallSnapshot in the service", 0)
		term := int(message.FieldByName("SnapshotTerm").Int())
		if !rf.(conditionalInstaller).CondInstallSnapshot(term, index, snapshot) {
			return 0, false
		}
	}
	conclave.Emit("install", index, snapshot)
	return index, true
}

// A snapshot has its index, because the simulator knows the commands up to that index. From 2022
// the course's has the commands too, so zeros of about their size follow.
func takeSnapshot(index int) {
	var snapshot bytes.Buffer
	if err := gob.NewEncoder(&snapshot).Encode(index); err != nil {
		panic(err)
	}
	if conclave.Setting("checksOrder").Bool() {
		snapshot.Write(make([]byte, index*commandBytes))
	}
	conclave.Pause("before Snapshot in the service", 0)
	conclave.Emit("snapshotDue", index, snapshot.Len())
	<-maySnapshot
	<-isMade
	rf.(snapshotter).Snapshot(index, snapshot.Bytes())
}

// The tests submit ints and strings.
func commandFrom(value js.Value) interface{} {
	if value.Type() == js.TypeNumber {
		return value.Int()
	}
	return value.String()
}

func commandTo(command interface{}) interface{} {
	switch command.(type) {
	case int, string:
		return command
	case nil:
		return "nil"
	}
	return fmt.Sprintf("%T(%v)", command, command)
}
