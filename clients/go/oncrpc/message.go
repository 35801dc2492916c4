package oncrpc

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"

	"sundial.example/kv/xdr"
)

const (
	lastFragment = 1 << 31
	markBytes    = 4
	rpcVersion   = 2
	msgCall      = 0
	msgReply     = 1
	authBytesMax = 400
	// portReplyBytes is the size of a reply to GETPORT, which some devices send without the last-fragment bit.
	portReplyBytes = 28
)

var (
	authNone = make([]byte, 8)
	authTLS  = []byte{0, 0, 0, 7, 0, 0, 0, 0}

	acceptStats = map[uint32]Code{
		1: ErrProgUnavail, 2: ErrProgMismatch, 3: ErrProcUnavail, 4: ErrGarbageArgs, 5: ErrSystem,
	}
	authStats = map[uint32]Code{1: ErrAuthBadCred, 5: ErrAuthTooWeak}
)

// AuthSys is the credential AUTH_SYS (RFC 5531, appendix A).
type AuthSys struct {
	Machine  string
	UID, GID uint32
	GIDs     []uint32
}

// AuthSysOfProcess returns an AUTH_SYS credential with the identity of this process.
func AuthSysOfProcess() *AuthSys {
	auth := &AuthSys{UID: uint32(os.Geteuid()), GID: uint32(os.Getegid())}
	// A system that does not tell these has none.
	auth.Machine, _ = os.Hostname()
	groups, _ := os.Getgroups()
	for _, gid := range groups[:min(len(groups), 16)] {
		auth.GIDs = append(auth.GIDs, uint32(gid))
	}
	return auth
}

func writeCredential(w *xdr.Writer, auth *AuthSys) {
	if auth == nil {
		w.FixedOpaque(authNone)
		return
	}
	w.Uint32(1)
	w.Uint32(0) // the length of the rest
	w.Uint32(0)
	w.Text(auth.Machine, 255, "Machine")
	w.Uint32(auth.UID)
	w.Uint32(auth.GID)
	xdr.WriteArray(w, auth.GIDs, 16, (*xdr.Writer).Uint32, "GIDs")
	binary.BigEndian.PutUint32(w.Data[4:], uint32(len(w.Data)-8))
}

func readAuthSys(r *xdr.Reader) *AuthSys {
	r.Uint32() // the stamp
	return &AuthSys{
		Machine: r.Text(255, "Machine"),
		UID:     r.Uint32(),
		GID:     r.Uint32(),
		GIDs:    xdr.ReadArray(r, 16, 4, (*xdr.Reader).Uint32, "GIDs"),
	}
}

func writeWords(w *xdr.Writer, words ...uint32) {
	for _, word := range words {
		w.Uint32(word)
	}
}

func finishCall(call []byte, xid uint32) {
	binary.BigEndian.PutUint32(call, lastFragment|uint32(len(call)-4))
	binary.BigEndian.PutUint32(call[4:], xid)
}

// recordReader joins fragments (RFC 5531 §11). Their marks count towards the limit, since they may be empty.
type recordReader struct {
	in    io.Reader
	limit int
	// lastFragmentAfter is the size at which a record ends without the last-fragment bit, or 0.
	lastFragmentAfter int
	mark              [markBytes]byte

	// The progress of the current record, which other goroutines read to explain a timeout.
	isInside     atomic.Bool
	missingBytes atomic.Int64
}

func readRecord(in io.Reader, limit int) ([]byte, error) {
	return (&recordReader{in: in, limit: limit}).next()
}

func (r *recordReader) next() (record []byte, err error) {
	for room, mark := r.limit, r.mark[:]; ; room -= 4 {
		if _, err = io.ReadFull(r.in, mark); err != nil {
			return nil, err
		}
		word := binary.BigEndian.Uint32(mark)
		start, length := len(record), int(word&^lastFragment)
		if length > room-start {
			return nil, &Error{ErrBadReply, true, fmt.Errorf("the record exceeds the limit of %d bytes (Options.RecordLimit)", r.limit)}
		}
		record = growRecord(record, length)[:start+length]
		if err = r.fill(record[start:]); err != nil {
			return nil, err
		}
		isLast := word&lastFragment != 0 || (r.lastFragmentAfter > 0 && len(record) >= r.lastFragmentAfter)
		if r.isInside.Store(!isLast); isLast {
			return record, nil
		}
	}
}

func (r *recordReader) fill(fragment []byte) error {
	for len(fragment) > 0 {
		r.missingBytes.Store(int64(len(fragment)))
		count, err := r.in.Read(fragment)
		if fragment = fragment[count:]; len(fragment) > 0 && err != nil {
			r.missingBytes.Store(int64(len(fragment)))
			if errors.Is(err, io.EOF) {
				return io.ErrUnexpectedEOF
			}
			return err
		}
	}
	r.missingBytes.Store(0)
	return nil
}

// explain adds to an error what a partly received record lacks.
func (r *recordReader) explain(err error) error {
	if missing := r.missingBytes.Load(); missing > 0 {
		return fmt.Errorf("%w; the record mark announces %d more bytes than have arrived", err, missing)
	}
	if r.isInside.Load() {
		return fmt.Errorf("%w; only part of a record has arrived (see Options.LastFragmentAfter)", err)
	}
	return err
}

// readEither reads an enum whose members are 0 and 1, whatever the reader's options allow.
func readEither(r *xdr.Reader, enum string) bool {
	value := r.Uint32()
	if value > 1 {
		r.NoArm(value, enum)
	}
	return value == 1
}

// readHeader reads a reply up to its result.
func readHeader(r *xdr.Reader) (verifier string, err error) {
	r.Uint64()
	code, detail := ErrBadReply, error(nil)
	if isDenied := readEither(r, "reply_body"); !isDenied {
		r.Uint32()
		verifier = r.Text(authBytesMax, "verifier")
		stat := r.Uint32()
		if stat == 0 && r.Err() == nil {
			return verifier, nil
		}
		if known, ok := acceptStats[stat]; ok {
			code = known
		}
		if code == ErrProgMismatch {
			detail = fmt.Errorf("the server supports versions %d to %d", r.Uint32(), r.Uint32())
		}
	} else if isOfAuth := readEither(r, "rejected_reply"); !isOfAuth {
		code = ErrRPCMismatch
	} else if stat := r.Uint32(); authStats[stat] != "" {
		code = authStats[stat]
	} else {
		code, detail = ErrAuthFailed, fmt.Errorf("auth_stat %d", stat)
	}
	if r.Err() != nil {
		code, detail = ErrBadReply, r.Err()
	}
	return verifier, &Error{code, code == ErrBadReply || code == ErrSystem, detail}
}
