package raft

import (
	"fmt"
	"log"
	"os"
	"runtime/debug"
	"strings"
	"time"

	"6.5840/labgob"
	"6.5840/labrpc"
)

// The tests choose a mistake without another build. Some of them are only unusual styles.
// The name is computed, so that only a run shows which variable the program reads.
var mistake = os.Getenv(strings.ToUpper("mistake"))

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
		// Many correct Rafts leak such a goroutine.
		go func() { make(chan bool) <- true }()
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
	case "prints-much":
		for line := 0; line < 101000; line++ {
			os.Stdout.WriteString(".")
		}
	case "panics-or-spins":
		if rf.me == 0 {
			panic("server 0 leads")
		}
		go rf.spin()
	case "panics":
		rf.termAt(rf.lastIndex() + 1)
	case "exits":
		log.Fatal("giving up")
	case "recurses":
		rf.haveAccident()
	case "allocates":
		rf.log = make([]Entry, 1<<24)
	case "resigns-then-allocates":
		time.AfterFunc(2600*time.Millisecond, func() { rf.log = make([]Entry, 1<<24) })
		fallthrough
	case "resigns":
		if rf.term == 1 {
			time.AfterFunc(1500*time.Millisecond, func() { rf.role = follower })
		}
	case "waits":
		go func(peer *labrpc.ClientEnd) {
			for ok := true; ok; {
				start := time.Now()
				ok = peer.Call("Raft.Wait", 1, new(int))
				log.Printf("Wait returns %v after %.0f s", ok, time.Since(start).Seconds())
			}
		}(rf.peers[(rf.me+1)%len(rf.peers)])
	case "collects-garbage":
		debug.SetGCPercent(1)
		for count := 0; count < 30; count++ {
			go func() {
				for round := 0; round < 100; round++ {
					rf.send((rf.me+1)%len(rf.peers), 0, "Raft.AppendEntries", &AppendEntriesArgs{})
					time.Sleep(time.Millisecond)
				}
			}()
		}
	case "reads-the-clock":
		for reads, start := 0, time.Now(); time.Since(start) < time.Millisecond; reads++ {
			if reads > 1e6 {
				panic("the clock has stopped")
			}
		}
	case "spins-later":
		time.AfterFunc(1500*time.Millisecond, rf.spin)
	case "signals":
		go func() {
			for range hasNews {
				rf.mu.Lock()
				rf.unanswered = make([]int, len(rf.peers))
				rf.broadcast()
				rf.mu.Unlock()
			}
		}()
	case "unknown-method":
		go rf.send((rf.me+1)%len(rf.peers), rf.term, "Raft.Append", Reply{})
	case "wrong-type":
		go rf.send((rf.me+1)%len(rf.peers), 0, "Raft.AppendEntries", AppendEntriesArgs{})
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

// With "signals", a leader broadcasts after each Start and commit, unless a signal is pending.
var hasNews = make(chan bool, 1)

// With "broadcasts", a leader broadcasts at once after every Start and commit.
func (rf *Raft) announce() {
	if mistake == "broadcasts" {
		rf.unanswered = make([]int, len(rf.peers))
		rf.broadcast()
	}
	select {
	case hasNews <- true:
	default:
	}
}

func (rf *Raft) Wait(int, *int) { time.Sleep(10 * time.Second) }

func (rf *Raft) spin() {
	for {
		rf.GetState()
	}
}
