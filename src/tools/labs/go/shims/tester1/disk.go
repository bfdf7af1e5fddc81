// Package tester replaces the parts of the course's tester1 that a solution uses.
package tester

// The build keeps the user's persister.go, which differs between the years and is often edited. It
// puts this file into the same package, and makes each method of the Persister call conclaveSync.

import (
	conclavebytes "bytes"
	conclavesync "sync"

	conclavebridge "course/conclave"
)

// The Persister that survives a crash of this server, and what the simulator has of it.
var conclaveDisk, conclaveSaved *Persister

// Guards conclaveSaved. The garbage collector may let other goroutines run at any allocation.
var conclaveMutex conclavesync.Mutex

// ConclaveDisk returns a Persister with what the last incarnation has saved.
func ConclaveDisk() *Persister {
	read := func() *Persister {
		persister := MakePersister()
		persister.raftstate = conclavebridge.Bytes(conclavebridge.Setting("state"))
		persister.snapshot = conclavebridge.Bytes(conclavebridge.Setting("snapshot"))
		return persister
	}
	conclaveDisk, conclaveSaved = read(), read()
	return conclaveDisk
}

func (p *Persister) conclaveSync() {
	conclaveMutex.Lock()
	defer conclaveMutex.Unlock()
	saved, equal := conclaveSaved, conclavebytes.Equal
	if p != conclaveDisk || equal(p.raftstate, saved.raftstate) && equal(p.snapshot, saved.snapshot) {
		return
	}
	saved.raftstate = append(saved.raftstate[:0], p.raftstate...)
	saved.snapshot = append(saved.snapshot[:0], p.snapshot...)
	conclavebridge.Emit("save", p.raftstate, p.snapshot)
}
