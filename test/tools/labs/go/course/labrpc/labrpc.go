// Package labrpc stands in for the course's network. The build must replace it.
package labrpc

type ClientEnd struct{}

func (*ClientEnd) Call(string, interface{}, interface{}) bool { panic("not replaced") }
