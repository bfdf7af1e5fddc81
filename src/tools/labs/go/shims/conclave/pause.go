package conclave

import (
	"sync"
	"syscall/js"
)

var (
	// Returns the number of a new pause at a site, or 0. It is undefined in a run without pauses.
	requestPause js.Value
	// The channel on which each paused goroutine waits, by the number of its pause.
	paused sync.Map
	// Each site as a string of JavaScript. Only a finalizer frees such a string, and a busy loop
	// lets none run, so a new one for each call would use up the memory.
	sites = map[string]js.Value{}
)

// AllowPauses must not be called by an init function, which the simulator could not resume.
func AllowPauses() {
	requestPause = Setting("requestPause")
	Handle("resume", func(values []js.Value) {
		resumed, _ := paused.LoadAndDelete(values[0].Int())
		close(resumed.(chan struct{}))
	})
}

// Pause lets the simulator suspend this goroutine, as Go's scheduler could.
func Pause(site string, ordinal int) {
	if requestPause.IsUndefined() {
		return
	}
	name, isKnown := sites[site]
	if !isKnown {
		name = js.ValueOf(site)
		sites[site] = name
	}
	if number := requestPause.Invoke(name, ordinal).Int(); number != 0 {
		resumed := make(chan struct{})
		paused.Store(number, resumed)
		Emit("paused", site)
		<-resumed
	}
}
