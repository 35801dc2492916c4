package oncrpc

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync/atomic"

	"sundial.example/kv/xdr"
)

// Service is the dispatch table of one version of a program. Generated functions such as CalcV1Service create it.
type Service struct {
	name       string
	prog, vers uint32
	procedures map[uint32]procedure
}

// ProcedureFunc decodes a call's arguments, executes it and encodes its result. If the reader has an error afterwards,
// the reply is GARBAGE_ARGS.
// It must not keep the reader, the writer or the writer's Data after it has returned.
type ProcedureFunc func(ctx context.Context, args *xdr.Reader, result *xdr.Writer) error

type procedure struct {
	name string
	run  ProcedureFunc
	// largestReply is the size of the largest reply so far, or 0 if none was large. That of the next one cannot be known.
	largestReply *atomic.Int64
}

// NewService returns a dispatch table that has only procedure 0, which serves for pings (RFC 5531 §12.1).
func NewService(name string, prog, vers uint32) *Service {
	service := &Service{name, prog, vers, map[uint32]procedure{}}
	service.Handle(0, name+"_NULL", func(_ context.Context, args *xdr.Reader, _ *xdr.Writer) error {
		return args.Finish()
	})
	return service
}

// Handle sets a procedure. It must not be called while the service is served.
func (s *Service) Handle(number uint32, name string, run ProcedureFunc) {
	s.procedures[number] = procedure{name, run, new(atomic.Int64)}
}

// Request describes the call that a handler is executing.
type Request struct {
	// Transport is "tcp" or "udp".
	Transport string
	Peer      netip.AddrPort
	XID       uint32
	// Credential is the identity that the caller claims, or nil for AUTH_NONE. Nothing verifies it.
	Credential *AuthSys
	isOneWay   bool
}

// NoReply marks the call as one-way. No reply is sent, whatever the handler returns.
func (r *Request) NoReply() { r.isOneWay = true }

type requestKey struct{}

// RequestFrom returns the call that a handler's context belongs to, or nil for any other context.
func RequestFrom(ctx context.Context) *Request {
	request, _ := ctx.Value(requestKey{}).(*Request)
	return request
}

// refusal is a reply without a result: the words that follow its xid and message type (RFC 5531 §9).
type refusal []uint32

func (r refusal) Error() string {
	return fmt.Sprint("the call is refused with the reply ", []uint32(r))
}

// The values of auth_stat that the server itself sends.
const authBadCred, authRejectedCred, authBadVerf = 1, 2, 3

// DenyAuth returns the error with which a handler denies a call with any auth_stat of RFC 5531 §9.
func DenyAuth(stat uint32) error { return &refusal{1, 1, stat} }

// VersionMismatch returns the error with which a handler replies PROG_MISMATCH.
func VersionMismatch(low, high uint32) error {
	return &refusal{0, 0, 0, 2, low, high}
}

var refusalWords = map[Code][]uint32{
	ErrProgUnavail: {0, 0, 0, 1},
	ErrProcUnavail: {0, 0, 0, 3},
	ErrGarbageArgs: {0, 0, 0, 4},
	ErrSystem:      {0, 0, 0, 5},
	ErrRPCMismatch: {1, 0, rpcVersion, rpcVersion},
	ErrAuthBadCred: {1, 1, authBadCred},
	ErrAuthTooWeak: {1, 1, 5},
	ErrAuthFailed:  {1, 1, 7},
}

// wordsOfRefusal returns nil unless the error refuses the call on purpose. The *Error of a call that the handler made
// itself is no refusal: its status describes another server.
func wordsOfRefusal(err error) []uint32 {
	if refused, ok := errors.AsType[*refusal](err); ok {
		return *refused
	}
	if code, ok := errors.AsType[Code](err); ok {
		return refusalWords[code]
	}
	return nil
}
