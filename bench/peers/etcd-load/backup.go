package main

import (
	"context"
	"io"
	"os"
)

// saved describes a backup file.
type saved struct {
	Bytes int64 `json:"bytes"`
}

// runBackup saves a snapshot of the first server with the steps of "etcdctl snapshot save": it copies the stream to a
// temporary file, syncs the file and renames it.
func runBackup(ctx context.Context, s settings) (any, error) {
	c, err := connect(s.endpoints[0])
	if err != nil {
		return nil, err
	}
	defer c.Close()
	stream, err := c.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	file, err := os.Create(s.file + ".part")
	if err != nil {
		return nil, err
	}
	defer file.Close()
	bytes, err := io.Copy(file, stream)
	if err != nil {
		return nil, err
	}
	if err := file.Sync(); err != nil {
		return nil, err
	}
	return saved{bytes}, os.Rename(file.Name(), s.file)
}
