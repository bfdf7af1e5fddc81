// Package conclave connects a Go program to the simulator, which runs it as WebAssembly.
//
// The build adds the shims to the user's module, and replaces the prefix "course/" of their
// imports. The module's go line applies to them, so they use only the language of Go 1.12.
package conclave

import (
	"log"
	"math/rand"
	"runtime"
	"runtime/debug"
	"syscall/js"

	_ "course/environment"
)

const (
	// More goroutines than this are a flood, which ends the program.
	goroutinesMax = 10000
	// Go's own limit is more than the program's memory.
	stackBytesMax = 16 << 20
	// Go's default is 100. This trades some memory for speed.
	gcPercent = 300
	// A longer list of goroutines is cut off.
	tracebackBytesMax = 1 << 20
)

var (
	host        = js.Global().Get("conclave")
	idleWorkers = make(chan func())
)

func init() {
	debug.SetMaxStack(stackBytesMax)
	debug.SetGCPercent(gcPercent)
	// A write to a file lets other goroutines run. This writer does not, so that turning on
	// DPrintf keeps the order of a run.
	log.SetOutput(output{})
	Handle("listGoroutines", func([]js.Value) { Emit("goroutines", traceback()) })
}

// Setting returns a value that the simulator has chosen for this start of the program.
func Setting(name string) js.Value {
	return host.Get("settings").Get(name)
}

// SeedRandom gives math/rand a seed that no other server has.
func SeedRandom() {
	rand.Seed(int64(host.Call("random").Float()))
}

// Handle runs the handler for each input of that name. Handlers may block, and run concurrently.
func Handle(name string, handler func(values []js.Value)) {
	host.Get("handlers").Set(name, js.FuncOf(func(_ js.Value, values []js.Value) interface{} {
		job := func() { handler(values) }
		select {
		case idleWorkers <- job:
		default:
			go work(job)
		}
		return nil
	}))
}

// Ready reports that the program has all its handlers. The simulator holds inputs until then.
func Ready() {
	host.Call("ready")
}

// A new goroutine spends much of its time on growing its stack, so workers take further jobs.
func work(job func()) {
	for ; ; job = <-idleWorkers {
		job()
	}
}

// Emit reports an event to the simulator. It does not wait for an answer.
func Emit(name string, values ...interface{}) {
	if runtime.NumGoroutine() > goroutinesMax {
		host.Call("flood", goroutinesMax, traceback())
	}
	for at, value := range values {
		if bytes, ok := value.([]byte); ok {
			array := host.Call("allocate", len(bytes))
			js.CopyBytesToJS(array, bytes)
			values[at] = array
		}
	}
	host.Call(name, values...)
}

// Print adds a text to the program's output.
func Print(text string) {
	Emit("print", text)
}

// Bytes copies a Uint8Array. It returns nil for an empty one.
func Bytes(array js.Value) []byte {
	if array.Length() == 0 {
		return nil
	}
	bytes := make([]byte, array.Length())
	js.CopyBytesToGo(bytes, array)
	return bytes
}

type output struct{}

func (output) Write(text []byte) (int, error) {
	Print(string(text))
	return len(text), nil
}

func traceback() string {
	text := make([]byte, tracebackBytesMax)
	return string(text[:runtime.Stack(text, true)])
}
