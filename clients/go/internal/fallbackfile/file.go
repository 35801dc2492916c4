// Package fallbackfile reads and writes the file in which live settings keep their last valid state (rules 21.9 and 21.10).
package fallbackfile

import (
	"bytes"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"sundial.example/kv/internal/document"
)

const (
	marker  = `{"sundialSettings":`
	version = 1
)

var errForeign = errors.New("exists, and is not a copy of settings; name a new file, which the client will write")

// File is the fallback file of one document.
type File struct {
	path     string
	prefixes []string
}

// layer is one line of the file, which has the keys under one prefix.
type layer struct {
	Version int         `json:"sundialSettings"`
	Prefix  []byte      `json:"prefix"`
	Pairs   [][2][]byte `json:"pairs"`
}

// Open also returns the saved state, which is nil if there is none that can be used. It fails if the path has a file of
// another kind.
func Open(path string, prefixes []string) (_ *File, saved []document.Pair, err error) {
	// The program may change its directory later.
	if path, err = filepath.Abs(path); err != nil {
		return nil, nil, err
	}
	f := &File{path, prefixes}
	saved, err = f.read()
	if errors.Is(err, errForeign) {
		return nil, nil, fmt.Errorf("FallbackFile %s %w", path, err)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.Warn("is not used", err.Error())
	}
	return f, saved, nil
}

// Save replaces the file with a state that is in key order. A failure is logged.
func (f *File) Save(state []document.Pair) {
	if err := f.write(state); err != nil {
		f.Warn("could not be written", err.Error())
	}
}

// Warn logs an event, which is the rest of a sentence whose subject is the file.
func (f *File) Warn(event, reason string) {
	slog.Warn("the fallback file of Sundial's settings "+event, "file", f.path, "reason", reason)
}

func (f *File) read() ([]document.Pair, error) {
	// Opening a named pipe would wait for a writer.
	if info, err := os.Stat(f.path); err == nil && !info.Mode().IsRegular() {
		return nil, errForeign
	}
	file, err := os.Open(f.path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := io.ReadAll(file)
	if err != nil || len(data) == 0 {
		return nil, err
	}
	if !bytes.HasPrefix(data, []byte(marker)) {
		return nil, errForeign
	}
	if err := requirePrivate(file); err != nil {
		return nil, err
	}
	return f.parse(data)
}

func (f *File) parse(data []byte) ([]document.Pair, error) {
	state := []document.Pair{}
	var prefixes []string
	for line := range bytes.Lines(data) {
		var saved layer
		// The parser's error may quote the file's content.
		switch err := json.Unmarshal(line, &saved); {
		case saved.Version > version:
			return nil, errors.New("it has the format of another release")
		case err != nil || saved.Version != version || saved.Pairs == nil:
			return nil, errors.New("it is damaged")
		}
		prefixes = append(prefixes, string(saved.Prefix))
		for _, pair := range saved.Pairs {
			state = append(state, document.Pair{Key: string(saved.Prefix) + string(pair[0]), Value: string(pair[1])})
		}
	}
	if !slices.Equal(prefixes, f.prefixes) {
		return nil, errors.New("it has the settings of another prefix")
	}
	// A key is on several lines if one prefix is inside another.
	document.Sort(state)
	return slices.Compact(state), nil
}

func (f *File) encode(state []document.Pair) (data []byte, _ error) {
	for _, prefix := range f.prefixes {
		saved := layer{Version: version, Prefix: []byte(prefix)}
		for _, pair := range document.Under(prefix, state) {
			saved.Pairs = append(saved.Pairs, [2][]byte{[]byte(pair.Key[len(prefix):]), []byte(pair.Value)})
		}
		line, err := json.Marshal(saved)
		if err != nil {
			return nil, err
		}
		data = append(append(data, line...), '\n')
	}
	return data, nil
}

func (f *File) write(state []document.Pair) error {
	data, err := f.encode(state)
	if err != nil {
		return err
	}
	directory := filepath.Dir(f.path)
	if err := os.MkdirAll(directory, 0o700); err != nil {
		return err
	}
	unfinished, err := os.CreateTemp(directory, filepath.Base(f.path)+".*.tmp")
	if err != nil {
		return err
	}
	_, err = unfinished.Write(data)
	if err = errors.Join(err, unfinished.Sync(), unfinished.Close()); err == nil {
		err = os.Rename(unfinished.Name(), f.path)
	}
	if err != nil {
		_ = os.Remove(unfinished.Name())
	}
	return err
}
