//go:build unix

package fallbackfile

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

// requirePrivate lets a group write the file, because Kubernetes grants that on a volume with fsGroup.
func requirePrivate(file *os.File) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if owner := int(info.Sys().(*syscall.Stat_t).Uid); owner != os.Geteuid() && owner != 0 {
		return fmt.Errorf("it belongs to another user (%d)", owner)
	}
	if info.Mode().Perm()&0o002 != 0 {
		return errors.New("every user can write it")
	}
	return nil
}
