package labrpc

// In the course, each message has its own gob encoder, so it starts with a header that describes
// its types. Writing and compiling that header costs more than the value. This file produces the
// same bytes, but keeps an encoder and a decoder that have already handled the header.

import (
	"bytes"
	"fmt"
	"reflect"

	"course/labgob"
)

type codec struct {
	header []byte
	buffer *bytes.Buffer
	run    func(value interface{}) error
}

type decoderKey struct {
	header string
	target reflect.Type
}

// A codec leaves its map while it is in use, because labgob may let another goroutine run.
var (
	encoders = map[reflect.Type]codec{}
	decoders = map[decoderKey]codec{}
)

func encode(value interface{}) []byte {
	key := reflect.TypeOf(value)
	mutex.Lock()
	encoder, ok := encoders[key]
	delete(encoders, key)
	mutex.Unlock()
	if !ok {
		encoder.buffer = new(bytes.Buffer)
		encoder.run = labgob.NewEncoder(encoder.buffer).Encode
	}
	encoder.buffer.Write(encoder.header)
	if err := encoder.run(value); err != nil {
		panic(fmt.Sprintf("labrpc: cannot encode %T: %v", value, err))
	}
	message := append([]byte(nil), encoder.buffer.Bytes()...)
	encoder.buffer.Reset()
	if header, isReusable := headerOf(message); isReusable {
		encoder.header = header
		mutex.Lock()
		encoders[key] = encoder
		mutex.Unlock()
	}
	return message
}

func decode(message []byte, target interface{}) {
	header, isReusable := headerOf(message)
	key := decoderKey{string(header), reflect.TypeOf(target)}
	mutex.Lock()
	decoder, ok := decoders[key]
	delete(decoders, key)
	mutex.Unlock()
	if ok && isReusable {
		decoder.buffer.Write(message[len(header):])
	} else {
		decoder.buffer = bytes.NewBuffer(message)
		decoder.run = labgob.NewDecoder(decoder.buffer).Decode
	}
	if err := decoder.run(target); err != nil {
		panic(fmt.Sprintf("labrpc: cannot decode %T: %v", target, err))
	}
	if isReusable {
		mutex.Lock()
		decoders[key] = decoder
		mutex.Unlock()
	}
}

// A gob is a series of parts, each with its length and a type id. A negative id describes a type.
// The value has more than one part if an interface in it has needed another description. A codec
// remembers that description, and so cannot be used again.
func headerOf(message []byte) (header []byte, isReusable bool) {
	for at := 0; ; {
		length, size := readUint(message[at:])
		id, _ := readUint(message[at+size:])
		end := at + size + length
		if isNegative := id&1 == 1; !isNegative {
			return message[:at], end == len(message)
		}
		at = end
	}
}

func readUint(data []byte) (value int, size int) {
	if data[0] < 0x80 {
		return int(data[0]), 1
	}
	size = 1 + 256 - int(data[0])
	for _, next := range data[1:size] {
		value = value<<8 | int(next)
	}
	return value, size
}
