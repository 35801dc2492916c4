package oncrpc

import "net/netip"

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

// privilegedPorts tells the clients of each privileged source port apart.
//
// A libtirpc program that runs as root uses the same port for each new client, and its first xid has only 20 random
// bits. A new call could therefore equal a cached call of an earlier client, get its reply and never run. A client counts
// its xids upwards, so a jump marks a new client, and only the calls since the jump can be retransmissions.
type privilegedPorts struct {
	// When newer is full, it becomes older, and the ports that only older has are forgotten.
	newer, older map[netip.AddrPort]xidRun
}

// mayRepeat records a call, and reports whether the port's current client may have sent it before.
func (p *privilegedPorts) mayRepeat(source netip.AddrPort, xid uint32) bool {
	run, ok := p.newer[source]
	if !ok {
		run = p.older[source]
		if p.newer == nil || len(p.newer) >= privilegedPortsLimit {
			p.older, p.newer = p.newer, map[netip.AddrPort]xidRun{}
		}
	}
	isInRun := run.latest-xid < run.count
	if step := xid - run.latest; run.count > 0 && step > 0 && step <= xidStepMax {
		run = xidRun{xid, min(run.count+step, xidsLimit)}
	} else if !isInRun {
		run = xidRun{xid, 1}
	}
	p.newer[source] = run
	return isInRun
}
