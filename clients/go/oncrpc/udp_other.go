//go:build !linux

package oncrpc

import (
	"net"
	"time"
)

// Outside Linux, a call to a closed port waits for its context, and the system chooses the source address of a reply.

func reportClosedPorts(*net.UDPConn, bool) {}
func clearErrorQueue(*net.UDPConn)         {}
func reportArrivals(*net.UDPConn, bool)    {}
func sourceOfReply([]byte) []byte          { return nil }

// Datagrams have no time of arrival, so the server reads each of them at once, even while a handler runs.
const hasArrivalTimes = false

func waitingTime([]byte, time.Time) time.Duration { return 0 }
