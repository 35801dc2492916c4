package oncrpc

import (
	"math/bits"
	"net/netip"
)

const (
	firstUnprivilegedPort = 1024
	// xidStepMax is the largest step between two xids of one client. Pings and lost calls leave gaps.
	xidStepMax = 16
	// xidsLimit is how many xids of a port's current client can be replayed. Each adds to the chance that a new client
	// hits one.
	xidsLimit            = 64
	privilegedPortsLimit = 4096
)

// xidRun is the xids that a port's current client has used: count consecutive numbers that end with latest.
type xidRun struct{ latest, count uint32 }

func (r xidRun) has(xid uint32) bool { return r.latest-xid < r.count }

func (r xidRun) with(xid uint32) xidRun {
	if step := xid - r.latest; r.count > 0 && step <= xidStepMax {
		return xidRun{xid, min(r.count+step, xidsLimit)}
	}
	return xidRun{xid, 1}
}

// portRuns has a run for either byte order, because the Linux kernel counts its xids in that of its machine.
type portRuns struct{ big, little xidRun }

// privilegedPorts tells the clients of each privileged source port apart.
//
// A libtirpc program that runs as root uses the same port for each new client, and its first xid has only 20 random
// bits. A new call could therefore equal a cached call of an earlier client, get its reply and never run. A client counts
// its xids upwards, so a jump marks a new client, and only the calls since the jump can be retransmissions.
type privilegedPorts struct {
	// When newer is full, it becomes older, and the ports that only older has are forgotten.
	newer, older map[netip.AddrPort]portRuns
}

// mayRepeat records a call, and reports whether the port's current client may have sent it before.
func (p *privilegedPorts) mayRepeat(source netip.AddrPort, xid uint32) bool {
	runs, ok := p.newer[source]
	if !ok {
		runs = p.older[source]
		if p.newer == nil || len(p.newer) >= privilegedPortsLimit {
			p.older, p.newer = p.newer, map[netip.AddrPort]portRuns{}
		}
	}
	swapped := bits.ReverseBytes32(xid)
	isInRun := runs.big.has(xid) || runs.little.has(swapped)
	if !isInRun {
		runs = portRuns{runs.big.with(xid), runs.little.with(swapped)}
	}
	p.newer[source] = runs
	return isInRun
}
