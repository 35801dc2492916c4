package oncrpc

import (
	"errors"
	"net"
)

// Code identifies why a call or a connection failed; test for it with errors.Is.
type Code string

func (c Code) Error() string { return string(c) }

const (
	ErrConnectFailed  Code = "CONNECT_FAILED"
	ErrNotRegistered  Code = "NOT_REGISTERED"
	ErrTLSFailed      Code = "TLS_FAILED"
	ErrConnectionLost Code = "CONNECTION_LOST"
	ErrCanceled       Code = "CANCELED" // the context is done; its error is also wrapped
	ErrBadReply       Code = "BAD_REPLY"
	ErrTooLarge       Code = "TOO_LARGE"
	// ErrRegistrationRefused is returned by Serve.
	ErrRegistrationRefused Code = "REGISTRATION_REFUSED"

	// Errors that a server returns, named as in RFC 5531 §9.

	ErrProgUnavail  Code = "PROG_UNAVAIL"
	ErrProgMismatch Code = "PROG_MISMATCH"
	ErrProcUnavail  Code = "PROC_UNAVAIL"
	ErrGarbageArgs  Code = "GARBAGE_ARGS"
	ErrSystem       Code = "SYSTEM_ERR"
	ErrRPCMismatch  Code = "RPC_MISMATCH"
	ErrAuthBadCred  Code = "AUTH_BADCRED"
	ErrAuthTooWeak  Code = "AUTH_TOOWEAK"
	ErrAuthFailed   Code = "AUTH_FAILED"
)

// Error is the failure of a call or a connection.
type Error struct {
	Code Code
	// MayHaveRun is false if it is certain that the server did not execute the procedure.
	MayHaveRun bool
	// Err is the cause, or nil.
	Err error
}

func (e *Error) Error() string {
	if e.Err == nil {
		return string(e.Code)
	}
	return string(e.Code) + ": " + e.Err.Error()
}

func (e *Error) Is(target error) bool { return target == e.Code }
func (e *Error) Unwrap() error        { return e.Err }

// failure has the code that its cause calls for, and otherwise the one given.
func failure(code Code, mayHaveRun bool, cause error) error {
	var alert *net.OpError
	if own, ok := errors.AsType[*Error](cause); ok {
		code, cause = own.Code, own.Err
	} else if errors.As(cause, &alert) && alert.Op == "remote error" {
		code = ErrTLSFailed
	}
	return &Error{code, mayHaveRun, cause}
}
