// Package environment gets each variable from the simulator when the program first reads it. The
// other variables then cannot change a seed's run, and no page contains the user's secrets.
//
// This package must not import os, so that its init runs before that of any package that does.
package environment

import (
	"sync"
	"syscall"
	"syscall/js"
	_ "unsafe"
)

// Package os reports each read to such a logger. The cache of `go test` depends on that.
type logger interface {
	Getenv(name string)
	Stat(string)
	Open(string)
	Chdir(string)
}

//go:linkname setLogger internal/testlog.SetLogger
func setLogger(logger)

func init() { setLogger(readNames{}) }

type readNames map[string]bool

var mutex sync.Mutex

func (read readNames) Getenv(name string) {
	mutex.Lock()
	defer mutex.Unlock()
	if _, isSet := syscall.Getenv(name); !isSet && !read[name] {
		if value := js.Global().Get("conclave").Call("variable", name); value.Type() == js.TypeString {
			syscall.Setenv(name, value.String())
		}
	}
	read[name] = true
}

func (readNames) Stat(string)  {}
func (readNames) Open(string)  {}
func (readNames) Chdir(string) {}
