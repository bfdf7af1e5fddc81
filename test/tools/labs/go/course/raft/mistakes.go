package raft

import (
	"fmt"
	"log"
	"os"
	"time"

	"6.5840/labgob"
)

// The tests choose a mistake without another build. The Raft is correct if this is empty or "slow".
var mistake = os.Getenv("MISTAKE")

type Marker struct {
	Weights map[string]float64
	Pair    [2]uint
}

func init() { labgob.Register(Marker{}) }

// haveAccident runs on a new leader, which holds its lock.
func (rf *Raft) haveAccident() {
	switch mistake {
	case "no-op":
		marker := Marker{map[string]float64{"a": 1.5}, [2]uint{0, 300}}
		rf.log = append(rf.log, Entry{rf.term, marker})
		rf.persist()
	case "prints":
		os.MkdirAll("logs", 0755)
		file, err := os.Create("logs/raft.log")
		if err != nil {
			panic(err)
		}
		fmt.Fprintln(file, "to a file")
		fmt.Println("\x1b[31mto stdout\x1b[0m")
		log.Print("to the log")
		println("to stderr")
	case "panics":
		rf.termAt(rf.lastIndex() + 1)
	case "exits":
		log.Fatal("giving up")
	case "recurses":
		rf.haveAccident()
	case "unknown-method":
		go rf.send((rf.me+1)%len(rf.peers), rf.term, "Raft.Append", Reply{})
	case "locks-twice":
		rf.GetState()
	case "floods":
		for {
			go rf.GetState()
		}
	case "leaks":
		go func() {
			for ; ; time.Sleep(time.Millisecond) {
				for count := 0; count < 100; count++ {
					go func() { select {} }()
				}
			}
		}()
	case "spins":
		go rf.spin()
	}
}

func (rf *Raft) spin() {
	for {
		rf.GetState()
	}
}
