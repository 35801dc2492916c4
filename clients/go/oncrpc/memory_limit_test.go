package oncrpc

import (
	"math"
	"testing"
	"testing/fstest"
)

func TestCgroupMemoryLimit(t *testing.T) {
	const v2Mount = "30 23 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n"
	const v1Mount = "31 23 0:27 /docker/a /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n"
	for name, c := range map[string]struct {
		files map[string]string
		bytes int64
	}{
		"no cgroups": {nil, math.MaxInt64},
		"a parent's limit in version 2": {map[string]string{
			"proc/self/cgroup":                    "0::/slice/unit\n",
			"proc/self/mountinfo":                 v2Mount,
			"sys/fs/cgroup/slice/unit/memory.max": "max\n",
			"sys/fs/cgroup/slice/memory.max":      "2000\n",
		}, 2000},
		"memory.high in a namespace": {map[string]string{
			"proc/self/cgroup":          "0::/\n",
			"proc/self/mountinfo":       v2Mount,
			"sys/fs/cgroup/memory.max":  "2000\n",
			"sys/fs/cgroup/memory.high": "1000\n",
		}, 1000},
		"a container in version 1": {map[string]string{
			"proc/self/cgroup":                 "4:memory:/docker/a\n0::/\n",
			"proc/self/mountinfo":              v2Mount + v1Mount,
			"sys/fs/cgroup/memory.max":         "1000\n",
			"sys/fs/cgroup/memory/memory.stat": "rss 5\nhierarchical_memory_limit 3000\n",
		}, 3000},
	} {
		root := fstest.MapFS{}
		for path, text := range c.files {
			root[path] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := cgroupMemoryLimit(root); got != c.bytes {
			t.Errorf("%s: got %d, want %d", name, got, c.bytes)
		}
	}
}
