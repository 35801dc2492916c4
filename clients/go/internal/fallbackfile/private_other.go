//go:build !unix

package fallbackfile

import "os"

// requirePrivate accepts any file, because Windows has no such owners and modes.
func requirePrivate(*os.File) error { return nil }
