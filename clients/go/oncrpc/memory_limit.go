package oncrpc

import (
	"io/fs"
	"math"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	// A line of /proc/self/cgroup has a number, the hierarchy's controllers and the group's path.
	v1Group = regexp.MustCompile(`(?m)^\d+:(?:[^:\n]*,)?memory(?:,[^:\n]*)?:(.*)$`)
	v2Group = regexp.MustCompile(`(?m)^0::(.*)$`)
	// cgroupMount finds the root, mount point, type and options in a line of /proc/self/mountinfo.
	cgroupMount = regexp.MustCompile(`(?m)^\S+ \S+ \S+ (\S+) (\S+) .* - (cgroup2?) \S* (\S+)$`)
	// v1Limit also covers the ancestors that a container cannot see.
	v1Limit = regexp.MustCompile(`(?m)^hierarchical_memory_limit (\d+)$`)
	v2Limit = regexp.MustCompile(`^(\d+)`)
)

// cgroupMemoryLimit returns the lowest limit of this process's cgroup and its ancestors, or math.MaxInt64 if there is
// none. See cgroups(7).
func cgroupMemoryLimit(root fs.FS) int64 {
	read := func(names ...string) string {
		text, _ := fs.ReadFile(root, strings.TrimPrefix(path.Join(names...), "/"))
		return string(text)
	}
	groups := read("/proc/self/cgroup")
	// A controller belongs to one hierarchy. If version 1 has it, the groups of version 2 do not limit memory.
	group, files, pattern := v1Group.FindStringSubmatch(groups), []string{"memory.stat"}, v1Limit
	isV1 := group != nil
	if !isV1 {
		group, files, pattern = v2Group.FindStringSubmatch(groups), []string{"memory.max", "memory.high"}, v2Limit
	}
	lowest := int64(math.MaxInt64)
	for _, mount := range cgroupMount.FindAllStringSubmatch(read("/proc/self/mountinfo"), -1) {
		hasMemory := mount[3] == "cgroup2"
		if isV1 {
			hasMemory = slices.Contains(strings.Split(mount[4], ","), "memory")
		}
		if group == nil || !hasMemory {
			continue
		}
		for _, directory := range directoriesOf(group[1], mount[1], mount[2]) {
			for _, file := range files {
				if found := pattern.FindStringSubmatch(read(directory, file)); found != nil {
					bytes, _ := strconv.ParseInt(found[1], 10, 64)
					lowest = min(lowest, bytes)
				}
			}
		}
	}
	return lowest
}

// directoriesOf returns the directories of a group and its ancestors in a mount of the group root, or none if it is
// outside.
func directoriesOf(group, root, mountPoint string) []string {
	below, isInside := strings.CutPrefix(group+"/", strings.TrimSuffix(root, "/")+"/")
	names := strings.Split(below, "/")
	if !isInside || slices.Contains(names, "..") {
		return nil
	}
	directories := []string{mountPoint}
	for _, name := range names {
		if name != "" {
			directories = append(directories, path.Join(directories[len(directories)-1], name))
		}
	}
	return directories
}
