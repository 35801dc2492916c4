//go:build !linux

package oncrpc

import "net"

// Outside Linux, a call to a closed port waits for its context, and the system chooses the source address of a reply.

func reportClosedPorts(*net.UDPConn, bool)     {}
func clearErrorQueue(*net.UDPConn)             {}
func reportCalledAddresses(*net.UDPConn, bool) {}
func sourceOfReply([]byte) []byte              { return nil }
