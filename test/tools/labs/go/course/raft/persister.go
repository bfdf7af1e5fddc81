package raft

// Persister stands in for the course's, and has the same fields.
type Persister struct {
	raftstate []byte
	snapshot  []byte
}

func MakePersister() *Persister { return new(Persister) }

func (p *Persister) Save(state, snapshot []byte) { p.raftstate, p.snapshot = state, snapshot }
func (p *Persister) ReadRaftState() []byte       { return p.raftstate }
func (p *Persister) ReadSnapshot() []byte        { return p.snapshot }
