package oncrpc

import "testing"

const mib = 1 << 20

// roomWith returns a room of 256 MiB, in which each reserve is 32 MiB. It has an upload of 50 MiB for each of beyondMiB.
func roomWith(uploadMiB, queuedMiB, replyMiB, spareMiB int64, beyondMiB ...int64) roomFigures {
	f := roomFigures{limitBytes: 256 * mib, marginBytes: 32 * mib, spareBytes: spareMiB * mib}
	f.uploadBytes, f.queuedBytes, f.replyBytes = uploadMiB*mib, queuedMiB*mib, replyMiB*mib
	for _, beyond := range beyondMiB {
		f.finishing = append(f.finishing, &upload{receivedBytes: 50 * mib, finishingFrom: (50 - beyond) * mib})
		f.uploadBytes += beyond * mib
	}
	return f
}

type roomTest struct {
	name    string
	room    roomFigures
	sizeMiB int64
	want    roomCase
}

func TestUploadCases(t *testing.T) {
	for _, test := range []roomTest{
		{"just below the limit", roomWith(255, 0, 0, 8192), 10, caseWithinLimit},
		{"with ample memory", roomWith(10, 0, 0, 95), 10, caseWithinLimit},
		{"without ample memory", roomWith(10, 0, 0, 94), 10, caseFinishing},
		{"a small one at the limit", roomWith(256, 0, 0, 8192), 1, caseModest},
		{"a small one, with little reserve left", roomWith(312, 0, 0, 8192), 1, caseFinishing},
		{"a small one, short of memory", roomWith(23, 0, 0, 60), 1, caseModest},
		{"a small one, when others have used the reserve", roomWith(24, 0, 0, 60), 1, caseFinishing},
		{"behind complete calls", roomWith(0, 256, 0, 8192), 10, caseBehindQueue},
		{"short of memory, behind a margin of complete calls", roomWith(0, 32, 0, 70), 10, caseBehindQueue},
		{"short of memory, behind fewer complete calls", roomWith(0, 31, 0, 70), 10, caseFinishing},
		{"as the eighth beyond the limit", roomWith(256, 0, 0, 8192, 1, 1, 1, 1, 1, 1, 1), 10, caseFinishing},
		{"as the ninth beyond the limit", roomWith(256, 0, 0, 8192, 1, 1, 1, 1, 1, 1, 1, 1), 10, caseNoPlace},
		{"alone, without free memory", roomWith(256, 0, 0, 0), 10, caseFinishing},
		{"beside replies, with memory for its copy", roomWith(256, 0, 32, 11), 10, caseFinishing},
		{"beside replies, without it", roomWith(256, 0, 32, 10), 10, casePaused},
		{"behind others that leave some of their reserve", roomWith(256, 0, 0, 8192, 40, 31), 10, caseFinishing},
		{"behind others that have used their reserve", roomWith(256, 0, 0, 8192, 40, 32), 10, casePaused},
		{"behind another, with memory for both", roomWith(256, 0, 0, 125, 40), 10, caseFinishing},
		{"behind another, without it", roomWith(256, 0, 0, 124, 40), 10, casePaused},
	} {
		if got := test.room.uploadCase(&upload{receivedBytes: test.sizeMiB * mib}, 0); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestReplyCases(t *testing.T) {
	for _, test := range []roomTest{
		{"the only one, in a full room", roomWith(256, 0, 0, 0), 100, caseWithinLimit},
		{"below the margin, without free memory", roomWith(0, 0, 31, 0), 100, caseWithinLimit},
		{"with ample memory", roomWith(0, 0, 32, 265), 100, caseWithinLimit},
		{"without ample memory", roomWith(0, 0, 32, 264), 100, caseFull},
		{"a modest one at the limit", roomWith(0, 0, 256, 8192), 4, caseModest},
		{"a larger one at the limit", roomWith(0, 0, 256, 8192), 5, caseFull},
		{"after the reserve is used up", roomWith(0, 0, 320, 8192), 1, caseFull},
	} {
		if got := test.room.replyCase(test.sizeMiB * mib); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}
