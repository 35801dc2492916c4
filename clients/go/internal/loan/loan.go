// Package loan lets the RPC runtime lend its own memory to the codec, so that a large message leaves no garbage.
package loan

// MovedBytesMin is the size from which a value is worth moving. The memory of smaller messages is used again.
const MovedBytesMin = 16 << 20

// Input is the memory from which a Reader decodes.
type Input interface {
	// ReturnInput is called when the Reader has no more use for the memory.
	ReturnInput()
	// MoveValue returns a copy of a value of at least MovedBytesMin, and may free that part of the memory as it goes.
	MoveValue(source []byte) []byte
}

// Output supplies the memory into which a Writer encodes.
type Output interface {
	// GrowOutput returns data in a buffer that has room for so many more bytes, or unchanged if they are too few for a loan.
	GrowOutput(data []byte, more int) []byte
}
