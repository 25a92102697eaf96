package main

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
)

const payloadBytes = 100

// Payloads are cut from random bytes, so that no system gains by compressing them.
var randomBytes = func() []byte {
	pool := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(pool)
	return pool
}()

func fillerOf(number uint64) []byte {
	return randomBytes[number*payloadBytes%uint64(len(randomBytes)-payloadBytes):][:payloadBytes-8]
}

// payload reuses buffer, which may be nil.
func payload(buffer []byte, number uint64) []byte {
	return append(binary.LittleEndian.AppendUint64(buffer[:0], number), fillerOf(number)...)
}

// numberOf checks every byte of a payload.
func numberOf(data []byte) (number uint64, intact bool) {
	if len(data) != payloadBytes {
		return 0, false
	}
	number = binary.LittleEndian.Uint64(data)
	return number, bytes.Equal(data[8:], fillerOf(number))
}
