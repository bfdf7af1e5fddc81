// Package labrpc replaces the course's package of that name. Calls travel through the simulator.
package labrpc

import (
	"fmt"
	"reflect"
	"sync"
	"syscall/js"

	"course/conclave"
)

// The delays of the course's network, in milliseconds.
const (
	SHORTDELAY = 27
	LONGDELAY  = 7000
	MAXDELAY   = LONGDELAY + 100
)

// ClientEnd is a connection to one server.
type ClientEnd struct {
	endname interface{}
	server  int
}

var (
	// Guards lastCall and all maps of this package. There is only one thread, but any allocation
	// may start the garbage collector, which lets other goroutines run.
	mutex    sync.Mutex
	lastCall int
	// The calls in flight, by number. A channel gets the reply, or is closed if the call is lost.
	calls = map[int]chan []byte{}
	// The handlers, by names such as "Raft.RequestVote". Requests wait until Serve has run.
	handlers  = map[string]reflect.Value{}
	isServing = make(chan struct{})
	// Until 2025, the course's network gives the handler a value of the caller's type.
	checksTypes = conclave.Setting("checksTypes").Truthy()
)

func init() {
	conclave.Handle("request", func(values []js.Value) {
		<-isServing
		method := values[1].String()
		conclave.Emit("reply", values[0], serve(method, conclave.Bytes(values[2])))
	})
	conclave.Handle("reply", func(values []js.Value) {
		takeCall(values[0].Int()) <- conclave.Bytes(values[1])
	})
	conclave.Handle("lost", func(values []js.Value) { close(takeCall(values[0].Int())) })
}

func takeCall(number int) chan []byte {
	mutex.Lock()
	defer mutex.Unlock()
	result := calls[number]
	delete(calls, number)
	return result
}

// Ends returns a connection to each server, including this one.
func Ends() []*ClientEnd {
	ends := make([]*ClientEnd, conclave.Setting("servers").Int())
	for server := range ends {
		ends[server] = &ClientEnd{endname: fmt.Sprint("s", server), server: server}
	}
	return ends
}

// Call sends a request, and waits for its reply. It returns false if either one is lost.
func (end *ClientEnd) Call(method string, args interface{}, reply interface{}) bool {
	mutex.Lock()
	handler, isKnown := handlers[method]
	lastCall++
	number, result := lastCall, make(chan []byte, 1)
	calls[number] = result
	mutex.Unlock()
	if isKnown && checksTypes {
		if wanted := handler.Type().In(0); !reflect.TypeOf(args).AssignableTo(wanted) {
			panic(fmt.Sprintf("labrpc: Call passes %T to %s, which takes %v", args, method, wanted))
		}
	}
	conclave.Emit("call", number, end.server, method, encode(args))
	body, ok := <-result
	if ok {
		decode(body, reply)
	}
	return ok
}

// Serve makes handlers of the receiver's methods that take arguments and a pointer to a reply.
func Serve(receiver interface{}) {
	mutex.Lock()
	defer mutex.Unlock()
	value := reflect.ValueOf(receiver)
	service := reflect.Indirect(value).Type().Name()
	for at := 0; at < value.NumMethod(); at++ {
		method := value.Method(at)
		signature := method.Type()
		if signature.NumIn() == 2 && signature.NumOut() == 0 && signature.In(1).Kind() == reflect.Ptr {
			handlers[service+"."+value.Type().Method(at).Name] = method
		}
	}
	close(isServing)
}

func serve(method string, request []byte) []byte {
	handler, ok := handlers[method]
	if !ok {
		panic(fmt.Sprintf("labrpc: there is no handler %q. Check the name in Call. "+
			"A handler is exported, takes args and a pointer to a reply, and returns nothing", method))
	}
	args := reflect.New(handler.Type().In(0))
	reply := reflect.New(handler.Type().In(1).Elem())
	decode(request, args.Interface())
	handler.Call([]reflect.Value{args.Elem(), reply})
	return encode(reply.Interface())
}
